"""Writes a program that shows a finding without Fencepost.

The program is one file with two roles. Run as a script, it is the deployment. It also copies itself into the directory
of the deployment as ``sitecustomize.py``, and under that name it prepares each process of the worker.
"""

import os
import textwrap
from importlib.util import decode_source
from pathlib import Path

from fencepost.guard.environment import URL_VARIABLES
from fencepost.program import deployment, worker_drivers, worker_events, worker_startup
from fencepost.reproducer.standalone import runtime_source
from fencepost.workers.bootstrap import DRIVERS
from fencepost.workers.config import WorkerConfig
from fencepost.workers.events import Event
from fencepost.workers.evidence import Evidence
from fencepost.workers.findings import JobNotReleased
from fencepost.workers.target import WorkerTarget

MAIN = """\
if __name__ == 'sitecustomize':  # as each process of the worker starts
    join_deployment(str(Path(__file__).with_name({file_name!r})), [{drivers}])
else:
    directory = Path(tempfile.mkdtemp())
    (directory / 'sitecustomize.py').write_text(Path(__file__).read_text())
    (directory / {file_name!r}).write_text(FILE)
    command = [os.path.expandvars(word) for word in {command!r}]
    jobs = {jobs!r}
    with Deployment(Launcher(directory, {module!r}, command)) as deployment:
        assert deployment.put(jobs).returncode == 0, f'see the log in {{directory}}'
{steps}
        print('done:', ', '.join(f'{{job}} {{deployment.completions[job]}} x' for job in jobs))"""
STEP_INDENT = " " * 8
SITECUSTOMIZE_EXPORTS = "did, put_jobs, run_worker"
"""The names that other processes import from the script. They must be pasted in although ``MAIN`` does not use them."""


def standalone_script(target: WorkerTarget, evidence: Evidence) -> list[str]:
    """Return the lines of a program that repeats the run, and prints how often each job completed."""
    jobs = evidence.jobs
    if fault := evidence.fault:
        steps = event_steps(
            target.config,
            fault.event,
            fault.failpoint.name,
            ignores_stop=evidence.exceeded_grace_period,
            needs_second_lease=len(evidence.history.workers) > 2 and not isinstance(evidence.problem, JobNotReleased),
        )
    else:
        steps = together_steps(len(evidence.history.workers))
    main = MAIN.format(
        file_name=f"{target.name}.py",
        module=target.name,
        drivers=", ".join(DRIVERS[name].__name__ for name in target.bootstrap_settings.drivers),
        command=[_with_url_variables(word) for word in target.config.command],
        jobs=list(jobs),
        steps=textwrap.indent("\n".join(steps), STEP_INDENT),
    ).splitlines()
    modules = [worker_startup, worker_drivers, deployment, worker_events]
    runtime = runtime_source(modules, [*main, SITECUSTOMIZE_EXPORTS])
    check_file = f"FILE = {_check_file_literal(target.path)}".splitlines()
    return [_instructions(target), "import tempfile", *runtime, *check_file, *main]


def event_steps(
    config: WorkerConfig, event: Event, failpoint: str, *, ignores_stop: bool, needs_second_lease: bool
) -> list[str]:
    """Return the steps of a script in which the event happens at this failpoint."""
    calls = {
        Event.KILLED: f"kill_worker(deployment, worker, lease_s={config.lease_s})",
        Event.STOPPED: f"stop_worker(deployment, worker, signal.{config.stop_signal.name})",
        Event.LIMITED: f"exceed_time_limit(deployment, worker, lease_s={config.lease_s})",
        Event.HELD_UP: f"pause_worker(deployment, worker, lease_s={config.lease_s})",
        Event.UNANSWERED: f"lose_statement_result(deployment, worker, lease_s={config.lease_s})",
    }
    steps = [f"worker = deployment.start_paused({failpoint!r})", "assert worker"]
    if ignores_stop:
        steps.append(f"exits_in_time = {calls[event]}")
        steps.append("print('it ends in time:', exits_in_time)")
    else:
        steps.append(calls[event])
    if needs_second_lease:
        steps.append(f"deployment.start_successor(delay_s={config.lease_s})")
    return steps


def together_steps(workers: int) -> list[str]:
    """Return the steps of a script in which this many workers run concurrently."""
    return [
        f"workers = [deployment.start_worker() for _ in range({workers})]",
        "deployment.settle()",
        "print(workers)",
    ]


def _instructions(target: WorkerTarget) -> str:
    kind = target.storage.kind
    server = f", and {URL_VARIABLES[kind]} of an empty database" if kind else ""
    return f"# Save this as a file. It needs the packages psutil and time-machine{server}."


def _check_file_literal(path: Path) -> str:
    """Return the source of the check file as a string literal, readable if possible."""
    source = decode_source(path.read_bytes())
    source = source.replace("from fencepost import did", "from sitecustomize import did")
    return repr(source) if "'''" in source else f"r'''{source}'''"


def _with_url_variables(word: str) -> str:
    """Replace the URL of this run's server, which will be gone, with the variable that the reader must set."""
    for variable in URL_VARIABLES.values():
        if url := os.environ.get(variable):
            word = word.replace(url, f"${variable}")
    return word
