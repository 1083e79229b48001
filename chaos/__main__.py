"""The command line: run every experiment, and print a row for each."""

import argparse
import signal
import sys
import textwrap
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from random import Random

from chaos.experiments import (
    claim_concurrently,
    die_after_sending,
    die_before_ack,
    kill_at_hook,
    kill_while_creating,
    leave_hot_journal,
)
from chaos.process import Failure
from chaos.targets import Client, Target, Worker
from chaos.trial import new_trial

PROJECT_ROOT = Path(__file__).parents[1]
NAME_WIDTH = 38

EXIT_PASSED = 0
EXIT_FAILED = 1
EXIT_BAD_INPUT = 2  # the same status as argparse
EXIT_INTERRUPTED = 128 + signal.SIGINT  # as shells report it

DESCRIPTION = """
Kill real processes at every fault hook of worker.py and client.py, and compare the stored state with the reference
model. By default, the project's own two files are tested. Exit status: 0 if all experiments pass, 1 if any fails, and
2 for invalid input.
"""


@dataclass(frozen=True)
class Experiment:
    """One row of the output."""

    name: str
    run: Callable[[], str]


def main(argv: list[str] | None = None) -> int:
    """Run the command, and return its exit status."""
    options = parse_options(argv)
    targets = selected_targets(options)
    for target in targets:
        try:
            with new_trial(target) as trial, trial.start_process():
                pass
        except Failure as failure:
            print(f"error: cannot test {target.file}: {failure}", file=sys.stderr)
            return EXIT_BAD_INPUT

    print(f"seed {options.seed}", flush=True)
    outcomes = []
    for target in targets:
        print(f"\n{target.file.name}", flush=True)
        outcomes += [run_and_print(experiment) for experiment in experiments(target, options.seed, options.rounds)]
    print(f"\n{outcomes.count(True)} passed, {outcomes.count(False)} failed")
    if all(outcomes):
        return EXIT_PASSED
    print(f"to reproduce, run the same command with --seed {options.seed}")
    return EXIT_FAILED


def parse_options(argv: list[str] | None) -> argparse.Namespace:
    """Parse and validate the command line."""
    parser = argparse.ArgumentParser(prog="python -m chaos", description=DESCRIPTION)
    parser.add_argument("--worker", type=Path, metavar="PATH", help="lease queue solution to test")
    parser.add_argument("--client", type=Path, metavar="PATH", help="event receiver solution to test")
    parser.add_argument(
        "--seed",
        type=int,
        default=Random().randrange(1_000_000),
        metavar="N",
        help="random seed (default: chosen at random)",
    )
    parser.add_argument(
        "--rounds", type=int, default=5, metavar="N", help="number of kills per hook (default: %(default)s)"
    )
    options = parser.parse_args(argv)
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    for file in (options.worker, options.client):
        if file is not None and not file.is_file():
            parser.error(f"{file} is not a file")
    return options


def selected_targets(options: argparse.Namespace) -> list[Target]:
    """Return the files that the options name, or else the project's own."""
    targets: list[Target] = []
    if options.worker:
        targets.append(Worker(options.worker))
    if options.client:
        targets.append(Client(options.client))
    return targets or [Worker(PROJECT_ROOT / "worker.py"), Client(PROJECT_ROOT / "client.py")]


def experiments(target: Target, seed: int, rounds: int) -> Iterator[Experiment]:
    """Yield an experiment for every fault hook, and then the other experiments for this program."""
    for operation, hooks in target.model.HOOKS.items():
        for hook in hooks:
            random = Random(f"{seed} {operation} {hook}")  # one per row, so that a failure cannot affect other rows
            run = partial(kill_at_hook, target, operation, hook, rounds, random)
            yield Experiment(f"SIGKILL {operation} at {hook}", run)
    yield Experiment("SIGKILL while creating the tables", partial(kill_while_creating, target))
    yield Experiment("SIGKILL leaves a hot journal", partial(leave_hot_journal, target))
    if isinstance(target, Worker):
        yield Experiment("two processes claim concurrently", partial(claim_concurrently, target))
        yield Experiment("a worker dies after sending", partial(die_after_sending, target))
    else:
        yield Experiment("a client dies before its ACK", partial(die_before_ack, target))


def run_and_print(experiment: Experiment) -> bool:
    """Run an experiment, print its row, and return whether it passed."""
    try:
        summary = experiment.run()
    except Failure as failure:
        print(f"  FAIL  {experiment.name}")
        print(textwrap.indent("\n".join([*failure.history, f"=> {failure}"]), prefix=" " * 10), flush=True)
        return False
    print(f"  ok    {experiment.name:<{NAME_WIDTH}} {summary}", flush=True)
    return True


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # clean up as on Ctrl-C
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
        sys.exit(EXIT_INTERRUPTED)
