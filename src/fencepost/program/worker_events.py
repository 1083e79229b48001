"""The faults that can be injected into a worker that is paused at a failpoint. Most also start a successor."""

import signal
import time
from collections import Counter
from collections.abc import Callable, Sequence

import psutil

from fencepost.base.host.process_trees import descendants_of
from fencepost.deployment.controller import (
    DEFAULT_SETTLE_S,
    STARTUP_TIMEOUT_S,
    DelayPhases,
    Deployment,
    PausedWorker,
    ReachedFailpoint,
)
from fencepost.deployment.protocol import WorkerFailpointKind

STOP_GRACE_S = 10  # Docker kills a container this long after SIGTERM; Kubernetes waits for 30 s
SIGNAL_HANDLING_S = 0.4  # the time that the main thread gets to run a signal handler
CHILD_JOB_S = 2  # how long the job of a child process lasts after a stop signal, so that its parent must wait for it
BRIEF_S = 0.5  # enough to act on a read, and less than a back-off


def real_delay(lead_s: float, rest_s: float) -> DelayPhases:
    """Return the phases of a delay that passes in real time, and so by the clock of a server as well."""
    return DelayPhases(lead_s, lambda: time.sleep(rest_s))


def kill_worker(deployment: Deployment, worker: PausedWorker, lease_s: float) -> None:
    """Kill all processes of the worker. Its successor starts when the lease has expired."""
    deployment.signal_worker(worker.process, signal.SIGKILL)
    worker.process.wait()  # until it is reaped, its pid exists, and its successor may think it is alive
    deployment.start_successor(lease_s)


def stop_worker(deployment: Deployment, worker: PausedWorker, stop_signal: int) -> bool:
    """Ask the worker to stop, and return whether it exits within the grace period. A successor starts next.

    As in a container, no process outlives the main one.
    """
    main = worker.process
    report = worker.failpoint.report
    descendants = descendants_of(main)  # they cannot be found once their parent has exited

    def kill_orphans(*_: object) -> None:
        if main.poll() is not None:
            deployment.kill_orphans(main, descendants)

    deployment.signal_process(main, stop_signal, main.pid)
    if report.thread_id != main.pid:  # see ``signal_and_resume``
        is_job_of_child = report.pid != main.pid and report.kind is WorkerFailpointKind.JOB_START
        deployment.wait_for_exit(main, CHILD_JOB_S if is_job_of_child else SIGNAL_HANDLING_S, kill_orphans)
    kill_orphans()
    deployment.resume(worker.failpoint)
    exits_in_time = deployment.wait_for_exit(main, STOP_GRACE_S, kill_orphans)
    kill_orphans()
    if not exits_in_time:
        deployment.signal_worker(main, signal.SIGKILL, descendants)
    deployment.start_successor(delay_s=0)
    return exits_in_time


def exceed_time_limit(deployment: Deployment, worker: PausedWorker, lease_s: float) -> None:
    """Send the paused process the signal of its time limit. A successor starts when the lease has expired."""
    report = worker.failpoint.report
    if report.time_limit_signal is None:
        raise ValueError(f"the worker has no time limit at {worker.failpoint.name}")
    signal_and_resume(deployment, worker, report.time_limit_signal, report.pid)
    deployment.settle()
    deployment.start_successor(lease_s)


def pause_worker(deployment: Deployment, worker: PausedWorker, lease_s: float) -> None:
    """Suspend the worker while its lease expires and a successor runs, and then resume it."""
    deployment.signal_worker(worker.process, signal.SIGSTOP)
    deployment.start_successor(lease_s)
    wake_worker(deployment, worker)
    deployment.settle()


def pause_until_takeover(deployment: Deployment, worker: PausedWorker, lease_s: float, up_to: str = "") -> None:
    """Suspend the worker until a successor starts its job. The worker then goes first, up to the named failpoint."""
    successor = await_takeover(deployment, worker, lease_s)
    stale = wake_until(deployment, worker, lambda failpoint: failpoint.name == up_to)
    for paused in filter(None, (successor, stale)):
        wake_worker(deployment, paused)
        deployment.settle()


def await_takeover(
    deployment: Deployment, worker: PausedWorker, lease_s: float, timeout_s: float = STARTUP_TIMEOUT_S
) -> PausedWorker | None:
    """Suspend the worker at the start of a job. Once a successor starts the same job, suspend and return that one."""
    deployment.signal_worker(worker.process, signal.SIGSTOP)
    label = worker.failpoint.report.label

    def starts_same_job(failpoint: ReachedFailpoint) -> bool:
        return failpoint.report.label == label

    successor = deployment.start_worker(lease_s)
    start = deployment.run_until(starts_same_job, timeout_s, successor)
    if start is None:  # a queue may recover a job in two steps, or after a back-off
        deployment.clock.leap(lease_s)
        start = deployment.run_until(starts_same_job, timeout_s, successor)
    if start is None:  # or take each of those steps only when a worker starts
        deployment.signal_worker(successor, signal.SIGKILL)
        successor.wait()
        successor = deployment.start_worker(lease_s)
        start = deployment.run_until(starts_same_job, timeout_s, successor)
    if start is None:
        return None
    deployment.signal_worker(successor, signal.SIGSTOP)
    return PausedWorker(successor, start)


def wake_until(
    deployment: Deployment,
    worker: PausedWorker,
    pauses_at: Callable[[ReachedFailpoint], bool],
    timeout_s: float = DEFAULT_SETTLE_S,
) -> PausedWorker | None:
    """Let a suspended worker continue, and suspend it again at the first such failpoint, if it reaches one in time."""
    deployment.board.reports_statements = True
    wake_worker(deployment, worker)
    reached = deployment.run_until(pauses_at, timeout_s, worker.process)
    deployment.board.reports_statements = False
    if reached is None:
        return None
    deployment.signal_worker(worker.process, signal.SIGSTOP)
    return PausedWorker(worker.process, reached)


def pause_briefly(deployment: Deployment, worker: PausedWorker, timeout_s: float = DEFAULT_SETTLE_S) -> None:
    """Suspend the worker after a read, until a successor has made the same read and acted on it. No lease expires."""
    deployment.signal_worker(worker.process, signal.SIGSTOP)
    start_and_await_read(deployment, worker.failpoint.report.label, timeout_s)
    deployment.wait(timeout_s, lambda: not deployment.has_failures_due)
    deployment.wait(BRIEF_S)
    wake_worker(deployment, worker)


def start_and_await_read(deployment: Deployment, label: str, timeout_s: float) -> None:
    """Start a worker, and wait until a statement with this label has been executed."""
    labels = set()

    def note(failpoint: ReachedFailpoint) -> None:
        labels.add(failpoint.report.label)

    deployment.board.reports_statements = True
    deployment.start_worker()
    deployment.wait(timeout_s, lambda: label in labels, note)
    deployment.board.reports_statements = False


def wake_worker(deployment: Deployment, worker: PausedWorker) -> None:
    """Let a suspended worker continue from its failpoint."""
    deployment.signal_worker(worker.process, signal.SIGCONT)
    deployment.resume(worker.failpoint)


def lose_statement_result(deployment: Deployment, worker: PausedWorker, lease_s: float) -> None:
    """Break the connection after the server has run the statement. A successor starts when the lease has expired."""
    deployment.disconnect(worker)
    deployment.settle()
    deployment.start_successor(lease_s)


def takes_new_job(deployment: Deployment, worker: PausedWorker, job: str, lease_s: float, timeout_s: float) -> bool:
    """Break the connection, and enqueue a job. Return whether the worker runs it, or exits so that it is replaced."""
    deployment.disconnect(worker)
    return runs_new_job(deployment, worker, job, lease_s, timeout_s)


def runs_new_job(deployment: Deployment, worker: PausedWorker, job: str, lease_s: float, timeout_s: float) -> bool:
    """Enqueue a job a lease after a fault. Return whether the worker runs it, or exits so that it is replaced."""
    deployment.settle()
    deployment.clock.advance(lease_s)
    if not deployment.put_more(job):
        raise RuntimeError(f"cannot enqueue job {job!r}")
    return deployment.wait(timeout_s, lambda: deployment.completions[job] > 0 or worker.process.poll() is not None)


def enqueue_meanwhile(deployment: Deployment, worker: PausedWorker, job: str, timeout_s: float) -> bool:
    """Enqueue a job while the worker waits at its failpoint, and then resume it. Return whether the job is enqueued."""
    producer = deployment.start_producer([job])
    deployment.wait_for_exit(producer, timeout_s)  # it may be waiting for a lock of the worker
    deployment.resume(worker.failpoint)
    return deployment.await_producer(producer)


def put_until(deployment: Deployment, job: str, pauses_at: Callable[[ReachedFailpoint], bool]) -> PausedWorker | None:
    """Let a new producer run to the first such failpoint. Its failpoints are counted apart from the workers'."""
    times_reached: Counter[str] = Counter()

    def is_wanted(reached: ReachedFailpoint) -> bool:
        if reached.report.pid != producer.pid:
            return False
        times_reached[reached.report.label] += 1
        return pauses_at(ReachedFailpoint(reached.report, times_reached[reached.report.label], reached.sender))

    deployment.board.reports_statements = True
    producer = deployment.start_producer([job])
    reached = deployment.run_until(is_wanted, STARTUP_TIMEOUT_S, producer)
    deployment.board.reports_statements = False
    if reached is None:
        return None
    return PausedWorker(producer, ReachedFailpoint(reached.report, times_reached[reached.report.label], reached.sender))


def pause_producer(deployment: Deployment, job: str, failpoint: str) -> PausedWorker | None:
    """Begin to enqueue a job, and suspend its producer at the failpoint of this name, until ``wake_worker``."""
    producer = put_until(deployment, job, lambda reached: reached.name == failpoint)
    if producer:
        deployment.signal_worker(producer.process, signal.SIGSTOP)
    return producer


def overtake_producer(
    deployment: Deployment, worker: psutil.Popen, producer: PausedWorker, jobs: Sequence[str], pause_s: float
) -> None:
    """Enqueue these jobs, and wake the producer once they have run or the time is up. Raise if a ``put`` fails."""
    rival = deployment.start_producer(jobs)
    deployment.wait_for_exit(rival, pause_s)  # it may be waiting for a lock of the producer
    if rival.poll() == 0:
        if worker.poll() is not None:  # it has found no job
            deployment.start_worker()
        deployment.wait(pause_s, lambda: any(deployment.completions[job] for job in jobs))
    wake_worker(deployment, producer)
    if not (deployment.await_producer(producer.process) and deployment.await_producer(rival)):
        raise RuntimeError("put() has failed, so its job need not run")


def outlast_lease(deployment: Deployment, worker: PausedWorker, job_s: float) -> None:
    """Let the job take this long, or until it starts again. Other workers start at its beginning and near its end."""
    job = worker.failpoint.report.job or ""

    def has_restarted() -> bool:
        return deployment.starts[job] > 1

    deployment.prolong_job(worker)
    deployment.start_worker()
    if not deployment.wait(job_s, has_restarted):
        deployment.start_worker()
        deployment.wait(STARTUP_TIMEOUT_S, has_restarted)
    deployment.resume(worker.failpoint)


def signal_and_resume(deployment: Deployment, worker: PausedWorker, number: int, pid: int) -> None:
    """Send a signal to one process of the worker, so that it is handled before the paused thread continues."""
    deployment.signal_process(worker.process, number, pid)
    # Python runs handlers in the main thread. If the main thread is the paused one, the signal interrupts its wait.
    # Otherwise, give it time to run the handler.
    if worker.failpoint.report.thread_id != pid:
        deployment.wait_for_exit(worker.process, SIGNAL_HANDLING_S)
    deployment.resume(worker.failpoint)
