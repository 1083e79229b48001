"""``python -m chaos fleet`` runs an experiment, and ``python -m chaos judge`` judges its history again."""

import argparse
import math
import signal
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from importlib.util import find_spec
from itertools import chain, count
from pathlib import Path
from random import Random
from typing import Any

from chaos.fleet import history
from chaos.fleet.conductor import Conductor, Interrupts, Plan
from chaos.fleet.extensions import BadExperiment, Extensions
from chaos.fleet.faults import FAULTS
from chaos.fleet.feed_roles import FEED
from chaos.fleet.judge import Judge
from chaos.fleet.queue_roles import QUEUE
from chaos.fleet.report import Outcome, Story, describe_problem, summary
from chaos.fleet.system import System
from chaos.process import Failure
from chaos.runner import DEFAULT_RESULTS, python_command, report, short_path, why_untestable
from chaos.sandbox import add_exceptions, command_in_sandbox, exceptions_in, outside, raise_if_refused
from chaos.targets import Client, Target, Worker
from chaos.terminal import EXIT_BAD_INPUT, EXIT_FAILED, EXIT_INTERRUPTED, EXIT_PASSED, escaped, refuse
from fencepost.base.errors import ConfigError

SYSTEMS: dict[str, tuple[type[Target], System]] = {Worker.name: (Worker, QUEUE), Client.name: (Client, FEED)}
MAX_WORKERS = 64
EXIT_STATUS = {"invalid": EXIT_FAILED, "unknown": EXIT_BAD_INPUT, "valid": EXIT_PASSED}
"""From the worst verdict to the best."""

DESCRIPTION = """\
Run worker.py, or client.py, as a system of several processes under faults.
Check each call against the model, and draw how the system has fared.
Exit status: 0 valid, 1 invalid, 2 unknown, 130 valid up to a Ctrl-C."""
EXPERIMENT_HELP = "a Python file with functions that are marked @fault or @steady_state"


def fleet(words: Sequence[str]) -> int:
    """Run the command, and return its exit status."""
    options = _parse_options(words)
    targets: list[Target] = [*map(Worker, options.worker), *map(Client, options.client)] or [Worker.shipped()]
    try:
        with _directory_of_run(options) as directory:
            with command_in_sandbox(options, [directory]):
                extensions = Extensions.load(options.experiment) if options.experiment else Extensions()
                plan = _plan(targets, extensions, options)
                outcomes, was_interrupted = _run(plan, targets, extensions, directory)
                _print_outcomes(plan, targets, outcomes, options.results)
            picture = outside(partial(_draw, outcomes, list(plan.faults), directory / "picture.png"))
    except (BadExperiment, ConfigError, Failure, OSError) as error:
        return refuse(str(error))
    print(f"\npicture: {picture}")
    words = [short_path(outcome.file.parent) for outcome in outcomes]
    if options.experiment:
        words += ["--experiment", str(options.experiment), *exceptions_in(options).arguments]
    print(escaped(f"judge again: {python_command('chaos', 'judge', *words)}"))
    status = _exit_status(outcomes)
    return EXIT_INTERRUPTED if was_interrupted and status != EXIT_FAILED else status


def _plan(targets: Sequence[Target], extensions: Extensions, options: argparse.Namespace) -> Plan:
    system = SYSTEMS[targets[0].name][1]
    known = {name: each for name, each in FAULTS.items() if name not in system.immune_to} | extensions.faults
    names = list(known) if options.faults is None else [name for name in options.faults if name != "none"]
    if unknown := [name for name in names if name not in known]:
        raise ConfigError(f"there is no fault {unknown[0]!r} for this program; choose from {', '.join(known)} or none")
    if reason := next(filter(None, map(why_untestable, targets)), None):
        raise ConfigError(reason)
    return Plan(
        system=system,
        seconds=60 * options.minutes,
        workers=options.workers,
        faults={name: known[name] for name in names},
        named_faults=[name for name in names if options.faults or name in extensions.faults],
        seed=options.seed,
    )


def _run(plan: Plan, targets: Sequence[Target], extensions: Extensions, directory: Path) -> tuple[list[Outcome], bool]:
    """Return the outcomes, and whether the user has interrupted the run."""
    print(f"seed {plan.seed} (--seed {plan.seed} repeats the faults, but not the timing)", flush=True)
    print(escaped(f"history and database: {short_path(directory)}"), flush=True)
    outcomes = []
    with _counting_interrupts() as interrupts:
        for target in targets:
            own = _new_directory(directory, target.file.stem) if len(targets) > 1 else directory
            judge = Conductor(plan, target, own, interrupts).run()
            outcomes.append(_outcome(own / history.FILE_NAME, judge, extensions))
            raise_if_refused()
            if interrupts.count:
                print(f"interrupted after {len(judge.measurements.backlog)} s")
                break
    return outcomes, bool(interrupts.count)


def _print_outcomes(plan: Plan, targets: Sequence[Target], outcomes: Sequence[Outcome], results: Path) -> None:
    print("", *map(escaped, summary(outcomes, list(plan.faults))), sep="\n")
    for target, outcome in zip(targets, outcomes, strict=False):
        if story := _print_findings(outcome):
            from chaos.fleet.regression import try_in_sequence  # noqa: PLC0415 - it imports pytest and Hypothesis

            print("\ntrying those calls in one process", flush=True)
            alone = try_in_sequence(target, outcome, story, results)
            print(escaped(f"they fail there, too: {alone}") if alone else "no failure there, so no regression test")


def judge_again(words: Sequence[str]) -> int:
    """Run the command, and return its exit status. It reads only the histories, and runs no code under test."""
    parser = argparse.ArgumentParser(prog="python -m chaos judge", description="Judge the history of a fleet again.")
    parser.add_argument("histories", type=Path, nargs="+", metavar="PATH", help="a history, or its directory")
    parser.add_argument("--experiment", type=Path, metavar="FILE", help=EXPERIMENT_HELP)
    add_exceptions(parser.add_argument)
    options = parser.parse_args(words)
    try:
        with command_in_sandbox(options):
            extensions = Extensions.load(options.experiment) if options.experiment else Extensions()
            files = [path / history.FILE_NAME if path.is_dir() else path for path in options.histories]
            outcomes = [_read(file, extensions) for file in files]
    except (BadExperiment, ConfigError, history.DamagedHistory, OSError) as error:
        return refuse(str(error))
    if len({outcome.system.items for outcome in outcomes}) > 1:
        return refuse("judge the histories of queues and of receivers separately")
    faults = sorted({name for outcome in outcomes for name in outcome.judge.measurements.fault_counts})
    print(*map(escaped, summary(outcomes, faults)), sep="\n")
    for outcome in outcomes:
        _print_findings(outcome)
    return _exit_status(outcomes)


def _read(file: Path, extensions: Extensions) -> Outcome:
    start = next(history.read_events(file), {})
    if str(start.get("program")) not in SYSTEMS or not start.keys() >= {"file", "named_faults"}:
        raise history.DamagedHistory(f"{file} is not the history of a fleet")
    target, system = SYSTEMS[start["program"]]
    judge = Judge(target, system.replay())
    try:
        judge.read(history.read_events(file))
    except (LookupError, TypeError, ValueError) as error:
        raise history.DamagedHistory(f"{file} has an event that does not fit the model: {error!r}") from error
    return _outcome(file, judge, extensions)


def _outcome(file: Path, judge: Judge[Any], extensions: Extensions) -> Outcome:
    start = next(history.read_events(file))
    outcome = Outcome(start["file"], file, SYSTEMS[judge.target.name][1], judge)
    if not judge.problem:
        missed = [name for name in start["named_faults"] if not judge.measurements.fault_counts[name]]
        outcome.gaps += [f"the fault {name}, which has never struck; run for longer" for name in missed]
        outcome.gaps += [f"{name}(), of which no call has returned" for name in judge.functions_without_a_result()]
        if not judge.has_final_rows:
            outcome.gaps.append("the final rows, since the history ends early")
        if not judge.has_drained:
            outcome.gaps.append("that the backlog drains, since the run has not waited for that")
        if not judge.measurements.delivered:
            outcome.gaps.append(f"any delivery of {outcome.system.items}; run for longer")
        outcome.refuted += extensions.refuted(judge.measurements)
    return outcome


def _print_findings(outcome: Outcome) -> Story | None:
    """Print what is wrong or unchecked. Return the story of a problem that concerns particular jobs or events."""
    for gap in outcome.gaps:
        print(escaped(f"not checked in {outcome.label}: {gap}"))
    for hypothesis in outcome.refuted:
        print(escaped(f"\n{outcome.label}\n{report(f'error: {hypothesis}', [])}"))
    if not (problem := outcome.judge.problem):
        return None
    story = Story.of(outcome, problem)
    print(escaped(f"\n{outcome.label}\n{describe_problem(outcome, problem, story)}"))
    return story if problem.items else None


def _exit_status(outcomes: Sequence[Outcome]) -> int:
    verdict = min((outcome.verdict for outcome in outcomes), key=list(EXIT_STATUS).index)
    print(f"verdict: {verdict}")
    return EXIT_STATUS[verdict]


def _draw(outcomes: Sequence[Outcome], faults: Sequence[str], file: Path) -> str:
    if not find_spec("matplotlib"):
        return "none; `tox run -e chaos` has matplotlib, which draws it"
    from chaos.fleet.picture import draw  # noqa: PLC0415 - matplotlib may be absent

    draw(outcomes, faults, file)
    return escaped(short_path(file))


@contextmanager
def _directory_of_run(options: argparse.Namespace) -> Iterator[Path]:
    """The sandbox needs it before the input can be checked. So remove it again if the run has not begun."""
    directory = _new_directory(options.results / "fleet", f"seed-{options.seed}")
    try:
        yield directory
    finally:
        with suppress(OSError):  # it is not empty
            outside(directory.rmdir)


def _new_directory(parent: Path, name: str) -> Path:
    """Create a directory. A seed does not repeat a run, so the files of an earlier one are never replaced."""
    parent.mkdir(parents=True, exist_ok=True)
    names = chain([name], (f"{name}-{number}" for number in count(2)))
    while True:
        with suppress(FileExistsError):
            (directory := parent / next(names)).mkdir()
            return directory


@contextmanager
def _counting_interrupts() -> Iterator[Interrupts]:
    interrupts = Interrupts()
    numbers = [
        each for each in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP) if signal.getsignal(each) != signal.SIG_IGN
    ]
    previous = {number: signal.signal(number, interrupts) for number in numbers}
    try:
        yield interrupts
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)


def _parse_options(words: Sequence[str]) -> argparse.Namespace:
    faults = "\n".join(f"  {name:<18}{fault.__doc__}" for name, fault in FAULTS.items())
    parser = argparse.ArgumentParser(
        prog="python -m chaos fleet",
        description=DESCRIPTION,
        epilog=f"faults:\n{faults}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("--minutes", type=float, default=1, metavar="M", help="how long the faults go on (default: %(default)s)")
    add("--workers", type=int, default=4, metavar="N", help="workers or receivers (default: %(default)s)")
    add("--faults", type=lambda text: text.split(","), metavar="A,B", help="some of the faults, or none (default: all)")
    add(
        "--seed",
        type=int,
        default=Random().randrange(1_000_000),
        metavar="N",
        help="for the faults (default: a new one)",
    )
    files = parser.add_mutually_exclusive_group().add_argument
    several: dict[str, Any] = {"type": Path, "action": "extend", "nargs": "+", "default": [], "metavar": "PATH"}
    files("--worker", **several, help="the lease queue, or two to compare (default: worker.py)")
    files("--client", **several, help="run an event receiver instead, such as client.py, or two to compare")
    add("--experiment", type=Path, metavar="FILE", help=EXPERIMENT_HELP)
    add("--results", type=Path, default=DEFAULT_RESULTS, metavar="DIR", help="for what is kept (default: %(default)s)")
    add_exceptions(add)
    options = parser.parse_args(words)
    if not 0 < options.minutes < math.inf:
        parser.error("--minutes must be a positive number")
    if not 1 <= options.workers <= MAX_WORKERS:
        parser.error(f"--workers must be from 1 to {MAX_WORKERS}")
    if len(options.worker + options.client) > 2:
        parser.error("at most two files can be compared")
    for file in (*options.worker, *options.client, *filter(None, [options.experiment])):
        if not file.is_file():
            parser.error(f"{file} is not a file")
    return options
