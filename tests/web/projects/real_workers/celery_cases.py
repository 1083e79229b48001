"""The state is `request.retries`, then `r` for a redelivery, then the argument."""

import redis
from celery import Celery, Task, signals
from celery.exceptions import Reject, Retry
from celery.worker import state
from harness import URL, finish, kill_process, kill_worker, log, remaining

app = Celery(broker=URL)
app.conf.worker_lost_wait = 0.1
CASES = {}
IDLE_TURNS = 5  # of the event loop, in which it would read a message that is under way


class Wrapping(Task):
    def __call__(self, *args, **kwargs):
        return super().__call__(*args, **kwargs)


def case(name, action, *, always=False, **options):
    @app.task(name=name, bind=True, default_retry_delay=0, **options)
    def task(self, mark=""):
        redelivered = "r" if self.request.delivery_info.get("redelivered") else ""
        if log(name, self.request.id, f"{self.request.retries}{redelivered}{mark}") or always:
            if isinstance(action, Exception):
                raise action
            action(self)

    CASES[name] = task


case("error", KeyError(), acks_late=True)
case("autoretry", KeyError(), always=True, autoretry_for=[KeyError], max_retries=4)
case("own_limit", lambda task: task.retry(max_retries=1), always=True)
case("own_call", lambda task: task.retry(), base=Wrapping)
case("new_arguments", lambda task: task.retry(["x"]))
case("no_throw", lambda task: task.retry(throw=False))
case("two_retries", lambda task: [task.retry(throw=False), task.retry()])
case("bare_retry", Retry())
case("requeue_early_ack", Reject(requeue=True))
case("requeue_late_ack", Reject(requeue=True), acks_late=True)
case("reject", Reject(), acks_late=True)
case("child_killed", lambda _: kill_process())
case("child_killed_late_ack", lambda _: kill_process(), acks_late=True)
case("child_killed_reject", lambda _: kill_process(), acks_late=True, reject_on_worker_lost=True)
case("child_killed_retry", lambda _: kill_process(), retry_on_worker_lost=True)
case("child_killed_no_retries", lambda _: kill_process(), retry_on_worker_lost=True, max_retries=0)
case("worker_killed_late_ack", lambda _: kill_worker(), acks_late=True)


def run_in_test(name):
    CASES[name].apply()


def work():
    client = redis.Redis.from_url(URL)
    idle_turns = 0

    def feed():
        nonlocal idle_turns
        is_busy = state.reserved_requests or client.exists("celery", "unacked")
        idle_turns = 0 if is_busy else idle_turns + 1
        if idle_turns > IDLE_TURNS:
            idle_turns = 0
            if not remaining(CASES):
                finish()
            CASES[remaining(CASES)[0]].delay()

    with app.connection(transport_options={"visibility_timeout": 0}) as connection:  # as if an hour had passed
        connection.default_channel.qos.restore_visible(interval=1)
    signals.worker_ready.connect(lambda sender, **_: sender.timer.call_repeatedly(0.02, feed), weak=False)
    app.Worker(concurrency=1, without_mingle=True, without_gossip=True, without_heartbeat=True).start()
