import os
import queue
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial

import pytest

from fencepost.base.patching.builtins import audit_hook
from fencepost.gate.engine.process_host import ActorExited, ProcessHost
from fencepost.schedules import participant, scheduler
from fencepost.schedules.actor import current_actor
from fencepost.schedules.executions import Gap, HiddenWait, Inconclusive, Response, Wait
from fencepost.schedules.independence import Independence
from fencepost.schedules.polling import ROUNDS_IF_CONTESTED
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.search import Search
from fencepost.schedules.strategies import replay, serial
from fencepost.schedules.threads import ThreadHost
from tests.schedules.memory import LockTimeout, Memory, data

pytestmark = pytest.mark.filterwarnings("ignore:.*use of fork.*:DeprecationWarning")


@pytest.fixture
def memory():
    return Memory()


def increment(memory):
    memory.put("x", memory.get("x") + 1)


def explore(memory, *functions):
    """Return the final values of x, the executions, and the coverage."""
    with memory.running(*functions) as run:
        search = Search(run, Independence(), budget=600)
        pairs = [(memory.values["x"], execution) for execution in search]
    return {value for value, _ in pairs}, [execution for _, execution in pairs], search.coverage


def waits_in(executions):
    return {action.wait for execution in executions for action in execution.actions} - {None}


def test_a_request_has_the_lines_of_its_actor(memory):
    with memory.running(partial(increment, memory)) as run:
        request = run(serial([0])).steps[0].action.request
    assert request.text == "get x"
    assert "increment" in [site.function for site in request.stack]


def test_results_and_exceptions_are_outcomes(memory):
    async def coroutine():
        return memory.get("x")

    with memory.running(coroutine, lambda: 1 / 0) as run:
        outcomes = run(serial([0, 1])).outcomes
    assert outcomes[0].value == 0
    assert isinstance(outcomes[1].error, ZeroDivisionError)
    assert current_actor() is None


class TestLocks:
    def test_a_waiting_actor_continues_after_the_release(self, memory):
        def locked_increment():
            with memory.locked("l"):
                increment(memory)

        values, executions, coverage = explore(memory, *[locked_increment] * 3)
        assert values == {3}
        assert waits_in(executions) == {Wait.FOR_LOCK}
        assert coverage.complete

    @pytest.mark.parametrize("can_time_out", [True, False])
    def test_a_cycle_ends_with_a_timeout_or_is_a_deadlock(self, memory, can_time_out):
        def lock_both(first, second):
            with memory.locked(first, can_time_out=can_time_out), memory.locked(second, can_time_out=can_time_out):
                pass

        _, executions, _ = explore(memory, partial(lock_both, "a", "b"), partial(lock_both, "b", "a"))
        victims = {
            actor
            for execution in executions
            for actor, outcome in execution.outcomes.items()
            if isinstance(outcome.error, LockTimeout)
        }
        assert {execution.deadlocked for execution in executions} == ({()} if can_time_out else {(), (0, 1)})
        assert victims == ({0, 1} if can_time_out else {1})


@pytest.mark.slow
class TestPolling:
    @pytest.mark.parametrize(("actors", "sleeps"), [(2, True), (2, False), (3, True)])
    def test_a_spin_lock_has_finitely_many_schedules(self, memory, actors, sleeps):
        def locked_increment():
            while not memory.put_if_zero("lock"):
                if sleeps:
                    memory.sleep()
            increment(memory)
            memory.put("lock", 0)

        values, _, coverage = explore(memory, *[locked_increment] * actors)
        assert values == {actors}
        assert coverage.complete or actors == 3
        assert coverage.polled.text == "put_if_zero lock"
        assert coverage.gaps == {}

    def test_a_loop_that_nobody_can_end_runs_to_its_own_timeout(self, memory):
        def wait_for_flag():
            for _ in range(10_000):
                if memory.get("flag"):
                    return "set"
                memory.sleep()
            return "timeout"

        with memory.running(wait_for_flag, partial(memory.get, "x")) as run:
            execution = run(serial([0, 1]))
        assert execution.outcomes[0].value == "timeout"
        assert len(execution.actions) < 10

    def test_the_rounds_that_are_not_recorded_keep_their_marks(self, memory):
        def read_often():
            for _ in range(30):
                with memory.step("get x", data("x", writes=False)) as actor:
                    actor.mark("statement")
                memory.sleep()

        with memory.running(read_often) as run:
            actions = run(serial([0])).actions
        assert len(actions) < 30
        assert sum(len(action.marks) for action in actions) == 30

    @pytest.mark.parametrize("rounds", [11, 30, 200])
    def test_a_loop_over_what_no_other_actor_writes_is_no_wait(self, memory, rounds):
        def pay():
            memory.put("visited", 1)
            for _ in range(rounds):
                memory.get("price")
            increment(memory)

        values, _, coverage = explore(memory, pay, pay)
        assert values == {1, 2}
        assert (coverage.complete, coverage.polled, coverage.gaps) == (True, None, {})

    def test_a_loop_that_is_mistaken_for_a_wait_is_a_gap(self, memory):
        def add_up():
            for _ in range(30):
                memory.get("price")

        _, _, coverage = explore(memory, add_up, partial(memory.put, "price", 1))
        assert coverage.gaps[Gap.LONG_LOOP].request.text == "get price"

    def test_a_request_whose_text_is_confirmed_counts_once(self, memory):
        def add_up():
            for _ in range(ROUNDS_IF_CONTESTED):
                with memory.step("get price", data("price", writes=False)) as actor:
                    actor.respond(Response(text="get price"))

        assert explore(memory, add_up, partial(memory.put, "price", 1))[2].polled is None

    def test_a_loop_over_different_requests_is_no_wait(self, memory):
        def fill():
            for key in range(50):
                memory.put(str(key), 1)

        assert explore(memory, fill, partial(memory.get, "49"))[2].polled is None


class TestLocksInMemory:
    def test_an_actor_that_relays_another_process_is_never_looked_at(self, memory, monkeypatch):
        looks = []
        monkeypatch.setattr("fencepost.schedules.sleeping.lock_sleep", lambda *arguments: looks.append(arguments))

        def relay():
            current_actor().remote_stack = ()
            memory.get("x")
            looks.clear()
            time.sleep(10 * participant.FIRST_LOOK_S)  # the other process is at work
            return len(looks)

        with memory.running(partial(increment, memory), relay) as run:
            assert run(replay([0, 1])).outcomes[1].value == 0

    def test_a_python_lock_is_a_wait(self, memory):
        lock = threading.Lock()

        def locked_increment():
            with lock:
                increment(memory)
            memory.put("done", 1)

        values, executions, coverage = explore(memory, locked_increment, locked_increment)
        assert values == {2}
        assert waits_in(executions) == {Wait.HIDDEN}
        assert coverage.complete

    def test_a_python_lock_may_share_its_line_with_a_request(self, memory):
        lock = threading.Lock()

        def locked_increment():
            with lock, memory.locked("l", can_time_out=False):
                increment(memory)

        values, _, coverage = explore(memory, locked_increment, locked_increment)
        assert values == {2}
        assert coverage.complete

    def test_an_actor_may_start_while_another_turns_off_its_tracing(self, memory, monkeypatch):
        monkeypatch.setattr(participant, "STALL_TIMEOUT_S", 5)
        lock = threading.Lock()

        def locked_increment():
            with lock:
                increment(memory)

        with audit_hook(lambda *_: time.sleep(0.02), ["sys.settrace"]):  # as if the thread had lost its CPU there
            values, _, coverage = explore(memory, locked_increment, locked_increment)
        assert values == {2}
        assert coverage.complete

    def test_what_an_actor_did_before_it_waited_is_recorded(self, memory):
        lock = threading.Lock()

        def write_then_lock():
            memory.put("y", 1)
            with lock:
                increment(memory)

        _, executions, _ = explore(memory, write_then_lock, write_then_lock)
        assert Wait.HIDDEN in waits_in(executions)
        for execution in executions:
            assert sum(data("y", writes=True) in step.footprint for step in execution.steps) == 2

    def test_a_race_outside_of_a_pool_is_still_found(self, memory):
        pool = queue.Queue()
        pool.put(memory)

        def borrowing(function):
            connection = pool.get(timeout=60)
            try:
                return function(connection)
            finally:
                pool.put(connection)

        def increment_in_two_parts():
            value = borrowing(lambda connection: connection.get("x"))
            borrowing(lambda connection: connection.put("x", value + 1))

        values, executions, _ = explore(memory, increment_in_two_parts, increment_in_two_parts)
        assert values == {1, 2}
        assert waits_in(executions) == {Wait.HIDDEN}

    def test_a_wait_for_a_thread_is_no_deadlock(self, memory, monkeypatch):
        monkeypatch.setattr(scheduler, "LOCK_GRACE_S", 0)

        def wait_for_slow_io():
            with memory.locked("l", can_time_out=False), ThreadPoolExecutor() as executor:
                memory.get("x")
                executor.submit(time.sleep, 0.2).result()

        with memory.running(wait_for_slow_io, partial(memory.lock, "l", can_time_out=False)) as run:
            execution = None
            while execution is None:
                with suppress(HiddenWait):
                    execution = run(replay([0, 1]))
        assert {Wait.HIDDEN, Wait.FOR_LOCK} <= waits_in([execution])
        assert execution.deadlocked == ()

    def test_a_cycle_through_a_python_lock_is_a_deadlock(self, memory, monkeypatch):
        monkeypatch.setattr(scheduler, "LOCK_GRACE_S", 0)
        lock = threading.Lock()

        def python_lock_first():
            with lock, memory.locked("l", can_time_out=False):
                pass

        def python_lock_last():
            with memory.locked("l", can_time_out=False), lock:
                pass

        def in_turn():
            memory.get("x")
            python_lock_first()

        _, executions, _ = explore(memory, in_turn, python_lock_last)
        assert any(execution.deadlocked for execution in executions)


def test_an_actor_that_stalls_gives_no_verdict(monkeypatch):
    monkeypatch.setattr(participant, "STALL_TIMEOUT_S", 0.05)
    release = threading.Event()
    with closing(ThreadHost(release.wait)) as host:
        monkeypatch.setattr(host, "abandon", release.set)
        with pytest.raises(Inconclusive, match="actor A has neither made a request nor finished") as raised:
            Scheduler().run([host], serial([0]))
    assert "asyncio.gather" not in str(raised.value)


def test_a_stall_beside_a_paused_actor_names_its_usual_cause(memory, monkeypatch):
    monkeypatch.setattr(participant, "STALL_TIMEOUT_S", 1)
    release = threading.Event()

    def read_twice():
        memory.get("x")
        memory.get("x")

    def stall():
        memory.get("x")
        while not release.is_set():  # a wait in a lock would be recognized
            pass

    with closing(ThreadHost(read_twice)) as paused, closing(ThreadHost(stall)) as stalling:
        monkeypatch.setattr(stalling, "abandon", release.set)
        with pytest.raises(Inconclusive, match=r"actor B has neither .* asyncio\.gather"):
            Scheduler().run([paused, stalling], lambda steps, _enabled: len(steps))


def test_an_actor_that_takes_too_many_steps_gives_no_verdict(memory, monkeypatch):
    monkeypatch.setattr(scheduler, "MAX_STEPS", 10)

    def count():
        for number in range(20):
            memory.put("x", number)

    with memory.running(count) as run, pytest.raises(Inconclusive, match="10 steps without finishing"):
        run(serial([0]))


def test_an_interrupted_execution_lets_its_actors_finish(memory):
    finished = []

    def actor():
        with current_actor().step("first"), current_actor().step("second"):
            finished.append(True)

    def interrupt(steps, enabled):
        if steps:
            raise KeyboardInterrupt
        return enabled[0]

    with memory.running(actor, actor) as run:
        with pytest.raises(KeyboardInterrupt):
            run(interrupt)
        assert finished == [True]


class TestProcesses:
    def test_processes_follow_the_schedule(self, tmp_path):
        log = tmp_path / "log"

        def append(letter):
            for _ in range(2):
                with current_actor().step("append"), log.open("a") as file:
                    file.write(letter)
            return os.getpid()

        hosts = [ProcessHost(partial(append, letter), on_exit=(tmp_path / letter).touch) for letter in "ab"]
        execution = Scheduler().run(hosts, replay([0, 1, 1, 0]))
        assert log.read_text() == "abba"
        assert (tmp_path / "a").exists()
        for outcome in execution.outcomes.values():
            with pytest.raises(ProcessLookupError):
                os.kill(outcome.value, 0)

    def test_an_exit_and_an_unpicklable_result_are_errors(self):
        hosts = [ProcessHost(partial(os._exit, 3)), ProcessHost(threading.Lock)]
        outcomes = Scheduler().run(hosts, serial([0, 1])).outcomes
        assert isinstance(outcomes[0].error, ActorExited)
        assert "cannot pickle" in str(outcomes[1].error)
