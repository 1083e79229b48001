"""Writes the reproducer of a finding.

The reproducer is one file with two roles. Run as a script, it is the deployment. It also copies itself into the
directory of the deployment as ``sitecustomize.py``, and under that name it prepares each process of the worker.
"""

import math
import os
import textwrap
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from typing import assert_never

from fencepost.deployment.controller import STARTUP_TIMEOUT_S
from fencepost.deployment.protocol import start_label
from fencepost.findings.formatting import formatted
from fencepost.gate.reproducer.docstring import docstring
from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.reproducer.fault_writer import Tool
from fencepost.gate.reproducer.self_check import in_sandbox
from fencepost.gate.workers import delay_steps, symptoms
from fencepost.gate.workers.bootstrap import DRIVERS
from fencepost.gate.workers.config import WorkerConfig
from fencepost.gate.workers.events import Arrival, Pause, WorkerEvent
from fencepost.gate.workers.evidence import WorkerEvidence, WorkerFault
from fencepost.gate.workers.failing import ALWAYS
from fencepost.gate.workers.findings import (
    EarlyRetry,
    JobBlocked,
    JobDuplicated,
    JobForgotten,
    JobLost,
    JobNotReleased,
    JobOverlooked,
    Leftover,
    ResultDropped,
    ResultOverwritten,
    SlowShutdown,
    WorkerCrashed,
    WorkerStalled,
)
from fencepost.gate.workers.run import WorkerTraits
from fencepost.gate.workers.target import WorkerTarget
from fencepost.program import worker_events, worker_script
from fencepost.storage.guard.addresses import ServerKind
from fencepost.storage.guard.environment import URL_VARIABLES
from fencepost.storage.guard.rules import guard

TEMPLATE = """\
{import_signal}from pathlib import Path

from fencepost.program.inside import did
{imports}
from fencepost.program.worker_startup import before_main, join_deployment, put_jobs, run_worker

JOBS = {jobs}
CHECK_FILE = {file_name!r}
SOURCE = {source}{values}


def main():
    with scratch_deployment(__file__, CHECK_FILE, SOURCE, {options}) as deployment:
        enqueue_or_exit(deployment, {first_jobs})
{steps}


if __name__ == "__main__":
    main()
elif __name__ == "sitecustomize":
    # A worker process is starting. It imports did, put_jobs and run_worker from here.
    before_main(join_deployment, str(Path(__file__).with_name(CHECK_FILE)), [{drivers}]{package})"""
STEP_INDENT = " " * 8

MAX_CONFIRMED_WAIT_S = 20  # a reproducer skips no time, so one that waits for longer is not run

CLOCK_OBSTACLE = (
    "unlike the check, it does not advance the database's clock, so it cannot tell this bug from an unexpired lease"
)

INJECTORS: dict[WorkerEvent, Tool] = {
    WorkerEvent.KILLED: worker_events.kill_worker,
    WorkerEvent.STOPPED: worker_events.stop_worker,
    WorkerEvent.LIMITED: worker_events.exceed_time_limit,
    WorkerEvent.UNANSWERED: worker_events.lose_statement_result,
}
PAUSES: dict[Pause, Tool] = {
    Pause.BRIEF: worker_events.pause_briefly,
    Pause.UNTIL_TAKEOVER: worker_events.pause_until_takeover,
    Pause.UNTIL_SETTLED: worker_events.pause_worker,
}
SERVER_SETUPS: dict[tuple[ServerKind, ...], Tool] = {
    (ServerKind.POSTGRES,): worker_script.use_empty_postgres,
    (ServerKind.REDIS,): worker_script.use_empty_redis,
    (ServerKind.POSTGRES, ServerKind.REDIS): worker_script.use_both_servers,
}

# The stages of a run with a fault, by the number of workers that have started
FIRST_SUCCESSOR = 2
SECOND_SUCCESSOR = 3
AFTER_FINAL_KILL = 4


@dataclass(frozen=True)
class Reproducer:
    """A program that repeats a run and prints its outcome. It imports its tools from Fencepost."""

    lines: list[str]
    symptom: symptoms.Indicator
    obstacle: str
    """Why running it cannot confirm the problem, as a clause that starts with "it". Usually empty."""
    depends_on_timing: bool
    advances_clock: bool


def write_reproducer(target: WorkerTarget, traits: WorkerTraits, evidence: WorkerEvidence, message: str) -> Reproducer:
    """Return the reproducer of the finding with this message."""
    settings = target.bootstrap_settings
    drivers = [DRIVERS[name] for name in settings.drivers]
    tools: set[Tool] = {
        worker_script.scratch_deployment,
        worker_script.enqueue_or_exit,
        worker_script.conclude,
        *drivers,
    }
    options = [f"settle_s={math.ceil(traits.settle_s)}"]
    if target.config.command:
        options.append(f"command={[_with_url_variables(word) for word in target.config.command]!r}")
    if evidence.servers:
        tools.add(SERVER_SETUPS[evidence.servers])
        options.append(f"use_server={SERVER_SETUPS[evidence.servers].__name__}")
    if evidence.offer.values.usual:
        options.append("values=VALUES")

    workers = _workers_needed(evidence)
    steps, tools_of_steps = _steps(target.config, traits, evidence, workers)
    before, after = delay_steps.around(evidence)
    steps = [*before, *steps, *after]
    if delay_steps.phases(evidence):
        tools.add(worker_events.real_delay)
    tools.update(tools_of_steps)

    symptom = _symptom(evidence, workers)
    advances_clock = _advances_clock(evidence, workers)
    is_inconclusive = advances_clock and isinstance(symptom, symptoms.MissingJob)

    caveat = ", is_certain=False" if is_inconclusive else ""
    steps += [
        *symptom.steps(),
        *_where_to_look(evidence),
        f"conclude(is_shown={_condition(evidence, symptom)}{caveat})",
    ]

    code = TEMPLATE.format(
        import_signal="import signal\n" if evidence.event is WorkerEvent.STOPPED else "",
        imports="\n".join(_imports(tools)),
        jobs=repr(list(evidence.all_jobs)) if evidence.is_staged else f"list({''.join(evidence.all_jobs)!r})",
        first_jobs=repr(list(evidence.jobs)) if evidence.later_jobs else "JOBS",
        file_name=f"{target.name}.py",
        source=_check_file_literal(target.source),
        values=_values(evidence),
        options=", ".join(options),
        steps=textwrap.indent("\n".join(steps), STEP_INDENT),
        drivers=", ".join(driver.__name__ for driver in drivers),
        package=f", package={settings.package!r}" if settings.package else "",
    )
    urls, imports = (["*sys.argv[1:]"], ["import sys"]) if evidence.servers else ([], [])
    draft = Draft(
        lines=tuple(in_sandbox(code.split("\n"), urls, guard.policy, imports)),
        obstacle=_obstacle(evidence, traits),
        server_instructions=_instructions(evidence.servers, advances_clock=advances_clock),
        has_fault=evidence.is_staged,
        depends_on_timing=not evidence.is_staged and workers > 1,
    )
    return Reproducer(
        lines=[*docstring(draft, message, python_path=()), "", *formatted(draft.lines)],
        symptom=symptom,
        obstacle=draft.obstacle or (CLOCK_OBSTACLE if is_inconclusive else ""),
        depends_on_timing=draft.depends_on_timing,
        advances_clock=advances_clock,
    )


def _values(evidence: WorkerEvidence) -> str:
    """Return the definition of ``VALUES``, if ``put`` offers any."""
    offer = evidence.offer
    entries = [
        f"    {job!r}: {positions!r}," + (f"  # {label}" if (label := offer.label_of(job)) else "")
        for job, positions in offer.positions(evidence.jobs_to_enqueue).items()
    ]
    comment = "# For each job, the position of its value among those that a parameter of put() offers"
    return "\n".join(["", comment, "VALUES = {", *entries, "}"]) if entries else ""


def _steps(
    config: WorkerConfig, traits: WorkerTraits, evidence: WorkerEvidence, workers: int
) -> tuple[list[str], list[Tool]]:
    """Return the lines that repeat the run, and the tools that they use."""
    fault = evidence.fault
    if evidence.backlog_s:
        return _steps_with_backlog(config, traits, evidence)
    if evidence.history.producers and fault:
        return _steps_with_producers(config, traits, evidence, fault)
    if evidence.arrival:
        return _steps_with_arrival(traits, evidence)
    if fault is None and evidence.failing:
        steps = [*_failing(evidence), "deployment.start_worker()", "deployment.settle()", *_backoff(evidence)]
        return [*steps, *[f"deployment.start_successor(delay_s={_lease(config)})"] * min(workers - 1, 2)], []
    if fault is None:
        timeout_s = evidence.barrier_s or traits.barrier_s(config.lease_s)
        steps = [f"workers = deployment.start_together({workers}, timeout_s={timeout_s:.1f})", "deployment.settle()"]
        if traits.has_long_jobs and workers > 1:
            steps.append("deployment.settle()  # the second round of jobs")
        return steps, []
    return _steps_at_failpoint(config, traits, evidence, fault, workers)


def _steps_at_failpoint(
    config: WorkerConfig, traits: WorkerTraits, evidence: WorkerEvidence, fault: WorkerFault, workers: int
) -> tuple[list[str], list[Tool]]:
    steps = _steps_to_failpoint(fault.failpoint.name, traits, evidence)
    if fault.spares_main_process:
        later_steps, tools = _steps_with_dead_job_process(config, traits, evidence)
        return [*steps, *later_steps], tools
    if isinstance(evidence.problem, WorkerStalled):
        reaction = _reaction(worker_events.takes_new_job, evidence.problem, config, traits)
        return [*steps, reaction], [worker_events.takes_new_job]
    if fault.event is WorkerEvent.SLOW:
        steps.append(f"outlast_lease(deployment, worker, job_s={math.ceil(fault.duration_s)})")
        return steps, [worker_events.outlast_lease]
    if isinstance(evidence.problem, EarlyRetry):
        return [*steps, "pause_briefly(deployment, worker)"], [worker_events.pause_briefly]
    tools = [_injector(fault)]
    if workers >= AFTER_FINAL_KILL:
        tools.append(worker_events.kill_worker)
    return [*steps, *_steps_with_fault(config, fault, evidence, workers)], tools


def _reaction(tool: Tool, problem: WorkerStalled, config: WorkerConfig, traits: WorkerTraits) -> str:
    limits = f"lease_s={_lease(config)}, timeout_s={math.ceil(traits.recovery_s)}"
    return f"has_reacted = {tool.__name__}(deployment, worker, {problem.new_job!r}, {limits})"


def _steps_with_dead_job_process(
    config: WorkerConfig, traits: WorkerTraits, evidence: WorkerEvidence
) -> tuple[list[str], list[Tool]]:
    kill = "deployment.kill_process(worker)  # only the process of the job"
    if isinstance(evidence.problem, WorkerStalled):
        reaction = _reaction(worker_events.runs_new_job, evidence.problem, config, traits)
        return [kill, reaction], [worker_events.runs_new_job]
    steps = [kill, "deployment.settle()", f"deployment.clock.advance({_lease(config)})", "deployment.settle()"]
    if len(evidence.history.workers) == 1:
        return steps, []
    return [*steps, f"kill_worker(deployment, worker, lease_s={_lease(config)})"], [worker_events.kill_worker]


def _injector(fault: WorkerFault) -> Tool:
    return PAUSES[fault.pause] if fault.event is WorkerEvent.HELD_UP else INJECTORS[fault.event]


def _steps_with_backlog(
    config: WorkerConfig, traits: WorkerTraits, evidence: WorkerEvidence
) -> tuple[list[str], list[Tool]]:
    aging = f"deployment.clock.advance({_lease(config)})  # the jobs wait"
    if not isinstance(evidence.problem, JobDuplicated):
        return [aging, "deployment.start_successor(delay_s=0)"], []
    steps = _steps_to_failpoint(f"{start_label(evidence.problem.job)} #1", traits, evidence)
    overlap = f"outlast_lease(deployment, worker, job_s={math.ceil(traits.settle_s)})  # far less than the lease"
    return [aging, *steps, overlap], [worker_events.outlast_lease]


def _steps_with_arrival(traits: WorkerTraits, evidence: WorkerEvidence) -> tuple[list[str], list[Tool]]:
    if evidence.fault:
        steps = _steps_to_failpoint(evidence.fault.failpoint.name, traits, evidence)
        arrival = f"enqueue_meanwhile(deployment, worker, {evidence.job!r}, timeout_s={math.ceil(traits.settle_s)})"
        return [*steps, f"assert {arrival}", "deployment.settle()"], [worker_events.enqueue_meanwhile]
    if evidence.arrival is Arrival.EARLY:
        return ["deployment.start_worker()", "deployment.settle()"], []
    return [
        f"workers = [deployment.start_worker() for _ in range({len(evidence.history.workers)})]",
        "deployment.settle()  # they become idle",
        "assert deployment.put_more(*JOBS)",
        "deployment.settle()",
    ], []


def _steps_with_producers(
    config: WorkerConfig, traits: WorkerTraits, evidence: WorkerEvidence, fault: WorkerFault
) -> tuple[list[str], list[Tool]]:
    [first_job] = evidence.jobs
    paused_job, *others = evidence.later_jobs
    pause_s = math.ceil(fault.duration_s + traits.settle_s)
    steps = [
        "worker = deployment.start_worker()",
        f"deployment.wait({STARTUP_TIMEOUT_S}, until=lambda: deployment.completions[{first_job!r}] > 0)",
        f"producer = pause_producer(deployment, {paused_job!r}, {fault.failpoint.name!r})",
        "assert producer, 'the producer did not reach the failpoint'",
        f"overtake_producer(deployment, worker, producer, {others!r}, pause_s={pause_s})",
        "deployment.settle()",
    ]
    if len(evidence.history.workers) > 1:
        steps.append(f"deployment.start_successor(delay_s={_lease(config)})  # the worker exits when it finds no job")
    return steps, [worker_events.pause_producer, worker_events.overtake_producer]


def _failing(evidence: WorkerEvidence) -> list[str]:
    if evidence.failing is None:
        return []
    times = "10**9" if evidence.failing.times == ALWAYS else evidence.failing.times
    return [f"deployment.fail({evidence.failing.job!r}, times={times})"]


def _backoff(evidence: WorkerEvidence) -> list[str]:
    if evidence.failing is None or not evidence.failing.backoff_s:
        return []
    return [f"deployment.clock.advance({evidence.failing.backoff_s:g})  # ends a back-off", "deployment.settle()"]


def _workers_needed(evidence: WorkerEvidence) -> int:
    """Return how many workers the reproducer starts. A delay shows only until a later worker recovers the job."""
    if isinstance(evidence.problem, JobNotReleased | SlowShutdown):
        return FIRST_SUCCESSOR
    if isinstance(evidence.problem, JobForgotten) and not evidence.spares_main_process:
        return SECOND_SUCCESSOR
    return len(evidence.history.workers)


def _advances_clock(evidence: WorkerEvidence, workers: int) -> bool:
    if evidence.arrival:
        return False
    if evidence.backlog_s or _backoff(evidence):
        return not isinstance(evidence.problem, EarlyRetry)
    if evidence.fault is None:
        return evidence.failing is not None and workers > 1
    if evidence.event is WorkerEvent.STOPPED or evidence.fault.is_brief:
        return workers > FIRST_SUCCESSOR
    return evidence.event is not WorkerEvent.SLOW


def _lease(config: WorkerConfig) -> str:
    return repr(config.lease_s).removesuffix(".0")


def _steps_to_failpoint(failpoint: str, traits: WorkerTraits, evidence: WorkerEvidence) -> list[str]:
    arguments = [repr(failpoint)]
    if traits.has_long_jobs:
        arguments.append(f"timeout_s={math.ceil(traits.usual_s + STARTUP_TIMEOUT_S)}")
    if evidence.failing and evidence.failing.earlier_backoffs_s:
        arguments.append(f"backoffs_s={list(evidence.failing.earlier_backoffs_s)}")
    arguments += delay_steps.phases(evidence)
    return [
        *_failing(evidence),
        f"worker = deployment.start_paused({', '.join(arguments)})",
        "assert worker, 'the worker did not reach the failpoint'",
    ]


def _steps_with_fault(config: WorkerConfig, fault: WorkerFault, evidence: WorkerEvidence, workers: int) -> list[str]:
    lease = _lease(config)
    if fault.event is WorkerEvent.STOPPED:
        injection = [f"exited_in_time = stop_worker(deployment, worker, signal.{config.stop_signal.name})"]
    elif fault.is_brief:
        injection = ["pause_briefly(deployment, worker)", "deployment.settle()"]
    elif isinstance(evidence.problem, ResultDropped):
        injection = [f"pause_until_takeover(deployment, worker, lease_s={lease}, up_to={evidence.problem.failpoint!r})"]
    else:
        injection = [f"{_injector(fault).__name__}(deployment, worker, lease_s={lease})"]
    steps = ["# This also starts the next worker.", *injection, *_backoff(evidence)]
    if workers >= SECOND_SUCCESSOR:
        steps.append(f"deployment.start_successor(delay_s={lease})")
    if workers >= AFTER_FINAL_KILL:
        steps.append(f"kill_worker(deployment, worker, lease_s={lease})")
    return steps


def _symptom(evidence: WorkerEvidence, workers: int) -> symptoms.Indicator:
    job = evidence.job if evidence.is_staged else None  # a race may hit any job
    match evidence.problem:
        case JobLost() | JobNotReleased() | JobForgotten() | JobOverlooked() | JobBlocked():
            completed = len(evidence.history.completed_jobs(workers).intersection(evidence.all_jobs))
            # Without a staged fault, the number differs from run to run.
            expected = completed if evidence.is_staged else min(completed, 1)
            return symptoms.MissingJob(job, max_missing=len(evidence.all_jobs) - expected)
        case JobDuplicated() | ResultOverwritten():  # for the latter, see ``_obstacle``
            return symptoms.DuplicatedJob(job)
        case EarlyRetry():
            return symptoms.Restart(evidence.problem.job)
        case SlowShutdown():
            return symptoms.StillRunning()
        case WorkerCrashed(status=status):
            return symptoms.Crash(status)
        case WorkerStalled():
            return symptoms.Stall()
        case Leftover():  # the output only tells the reader that all jobs have completed; see ``_obstacle``
            return symptoms.MissingJob(None, max_missing=0)
        case _:
            assert_never(evidence.problem)


def _where_to_look(evidence: WorkerEvidence) -> list[str]:
    """Return a line that tells the reader how the storage shows a stale write, which the program does not inspect."""
    problem = evidence.problem
    if not (isinstance(problem, ResultOverwritten) and problem.change and problem.change.new):
        return []
    hint = f"look at {problem.change.place}: in the check, the first worker wrote {problem.change.new!r} there"
    return [f"print({hint!r})"]


def _condition(evidence: WorkerEvidence, symptom: symptoms.Indicator) -> str:
    """Return the expression for whether the run has shown the bug. It is None if only the storage would tell."""
    match evidence.problem:
        case ResultOverwritten(is_harmful=True):  # a finished job that runs again must have been reopened
            return f"{symptom.condition()} or None"
        case ResultOverwritten() | Leftover():
            return "None"
        case _:
            return symptom.condition()


def _obstacle(evidence: WorkerEvidence, traits: WorkerTraits) -> str:
    if traits.import_sets_up:
        return "it imports the check file in each worker, which fails unless the storage is empty; use make()"
    if isinstance(evidence.problem, Leftover | ResultOverwritten):
        return "it leaves the data in the storage, but does not inspect it"
    wait_s = max(traits.usual_s, evidence.offer.delay_s, evidence.fault.duration_s if evidence.fault else 0)
    if wait_s > MAX_CONFIRMED_WAIT_S:
        return f"it runs in real time, and takes more than {math.floor(wait_s)} s"
    if evidence.is_warning:
        return "it takes seconds, and shows only a warning"
    return ""


def _instructions(servers: tuple[ServerKind, ...], *, advances_clock: bool) -> tuple[str, ...]:
    lines = [
        "It needs the packages psutil and time-machine. Add the directories of your own",
        "modules to PYTHONPATH. The workers run in a new temporary directory.",
    ]
    if ServerKind.POSTGRES in servers:
        lines.append("It also needs psycopg, whichever driver the worker uses.")
    if len(servers) == 1:
        lines.append(f"Pass the URL of an empty {servers[0]} database as the only argument.")
    elif servers:
        lines.append(f"Pass the URLs of an empty {' and an empty '.join(servers)} database, in this order.")
    if advances_clock:
        lines.append("It advances only Python's clock, so a lease by the database's clock does not expire.")
    return tuple(lines)


def _imports(tools: Iterable[Tool]) -> list[str]:
    names_by_module = defaultdict(list)
    for tool in tools:
        names_by_module[tool.__module__].append(tool.__name__)
    return [f"from {module} import {', '.join(sorted(names))}" for module, names in sorted(names_by_module.items())]


def _check_file_literal(source: str) -> str:
    """Return the source of the check file as a string literal, readable if possible."""
    source = source.replace("from fencepost import did", "from sitecustomize import did")
    return repr(source) if "'''" in source else f"r'''{source.rstrip()}\n'''"


def _with_url_variables(word: str) -> str:
    """Replace the URL of this run's server, which will be gone, with the variable that the reproducer sets."""
    for variable in URL_VARIABLES.values():
        if url := os.environ.get(variable):
            word = word.replace(url, f"${variable}")
    return word
