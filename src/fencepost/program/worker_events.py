"""The faults that can be injected into a worker that is paused at a failpoint. Each also starts a successor."""

import signal

from fencepost.program.deployment import Deployment, PausedWorker
from fencepost.program.processes import descendants_of

STOP_GRACE_S = 10  # Docker kills a container this long after SIGTERM; Kubernetes waits for 30 s
SIGNAL_HANDLING_S = 0.4  # the time that the main thread gets to run a signal handler


def kill_worker(deployment: Deployment, worker: PausedWorker, lease_s: float) -> None:
    """Kill all processes of the worker. Its successor starts when the lease has expired."""
    deployment.signal_worker(worker.process, signal.SIGKILL)
    worker.process.wait()  # until it is reaped, its pid exists, and its successor may think it is alive
    deployment.start_successor(lease_s)


def stop_worker(deployment: Deployment, worker: PausedWorker, stop_signal: int) -> bool:
    """Ask the worker to stop, and return whether it exits within the grace period. A successor starts next."""
    descendants = descendants_of(worker.process)  # they cannot be found once their parent has exited
    signal_and_resume(deployment, worker, stop_signal, worker.process.pid)
    exits_in_time = deployment.wait_for_exit(worker.process, STOP_GRACE_S)
    deployment.signal_worker(worker.process, signal.SIGKILL, descendants)  # as when a container stops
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
    deployment.signal_worker(worker.process, signal.SIGCONT)
    deployment.resume(worker.failpoint)
    deployment.settle()


def lose_statement_result(deployment: Deployment, worker: PausedWorker, lease_s: float) -> None:
    """Break the connection after the server has run the statement. A successor starts when the lease has expired."""
    deployment.disconnect(worker)
    deployment.settle()
    deployment.start_successor(lease_s)


def signal_and_resume(deployment: Deployment, worker: PausedWorker, number: int, pid: int) -> None:
    """Send a signal to one process of the worker, so that it is handled before the paused thread continues."""
    deployment.signal_process(worker.process, number, pid)
    # Python runs handlers in the main thread. If the main thread is the paused one, the signal interrupts its wait.
    # Otherwise, give it time to run the handler.
    if worker.failpoint.report.thread_id != pid:
        deployment.wait_for_exit(worker.process, SIGNAL_HANDLING_S)
    deployment.resume(worker.failpoint)
