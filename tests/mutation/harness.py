"""Run the mutation tests on the harness alone: ``stateful_tests`` and ``chaos``, with one seed and without the engine.

Every correct implementation must pass. The mutants that survive are listed, and at least nine in ten must be found.
"""

import argparse
import contextlib
import io
import multiprocessing
import os
import sys
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from multiprocessing.connection import Connection
from multiprocessing.pool import ThreadPool
from pathlib import Path

import pytest
from hypothesis import Phase, settings

from chaos.__main__ import main as run_chaos
from tests.mutation.corpus import EXERCISES, PROJECT_ROOT, Expectation, Implementation, implementations

REQUIRED_SHARE = 0.9
TEST_TIMEOUT_S = 60  # a mutant may hang
CHAOS = "python -m chaos"


@dataclass
class Order:
    """A pytest plugin that runs the most promising tests first, and notes the one that fails."""

    favorites: Sequence[str]
    """The tests that have found mutants, the latest first. Similar mutants follow one another in the corpus."""
    failed: str | None = None

    @pytest.hookimpl(trylast=True)  # after Hypothesis has marked its tests
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        ranks = {name: rank for rank, name in enumerate(self.favorites)}

        def key(item: pytest.Item) -> tuple[bool, bool, int]:
            rank = ranks.get(item.nodeid, len(ranks))
            takes_long = item.get_closest_marker("hypothesis") is not None
            return rank > 0, takes_long, rank

        items.sort(key=key)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            self.failed = report.nodeid


def main() -> int:
    """Run the command. Return 1 if a correct implementation fails, or too few mutants do."""
    parser = argparse.ArgumentParser(prog="python -m tests.mutation.harness", description=__doc__)
    parser.add_argument("text", nargs="*", help="test only the implementations whose titles contain one of these")
    parser.add_argument("--seed", type=int, default=0)
    arguments = parser.parse_args()

    is_good = True
    for exercise in EXERCISES:
        selected = [
            implementation
            for implementation in implementations(exercise)
            if implementation.expectation is not Expectation.WARNS  # the exercise does not forbid what these do
            and any(text in implementation.title for text in arguments.text or [""])
        ]
        is_good &= report(exercise, examine(selected, arguments.seed))
    return 0 if is_good else 1


def report(exercise: str, outcomes: Iterator[tuple[Implementation, str | None]]) -> bool:
    """Print the wrong verdicts as they come, and then the totals. Return whether they are good enough."""
    found = []
    passed = []
    for implementation, failure in outcomes:
        if implementation.expectation is Expectation.FAILS:
            found.append(failure is not None)
            if failure is None:
                print(f"{implementation.title}: not found", flush=True)
        else:
            passed.append(failure is None)
            if failure is not None:
                print(f"{implementation.title}: is correct, but fails {failure}", flush=True)
    print(
        f"{exercise}.py: {found.count(True)} of {len(found)} mutants found, "
        f"{passed.count(True)} of {len(passed)} correct implementations passed",
        flush=True,
    )
    return all(passed) and found.count(True) >= REQUIRED_SHARE * len(found)


def examine(selected: list[Implementation], seed: int) -> Iterator[tuple[Implementation, str | None]]:
    """Yield each implementation with the name of a test that it fails. Each gets a process of its own."""
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(["pytest", "hypothesis.stateful", "chaos.__main__"])
    favorites: list[str] = []

    def run(implementation: Implementation) -> tuple[Implementation, str | None]:
        receiver, sender = context.Pipe(duplex=False)
        process = context.Process(target=_serve, args=(implementation, seed, [*dict.fromkeys(favorites)], sender))
        process.start()
        sender.close()
        try:
            failure: str | None = receiver.recv()
        except EOFError:
            failure = "by ending the process"
        process.join()
        if failure is not None:
            favorites.insert(0, failure)
        return implementation, failure

    with ThreadPool() as pool:
        yield from pool.imap(run, selected)


def _serve(implementation: Implementation, seed: int, favorites: Sequence[str], sender: Connection) -> None:
    os.chdir(PROJECT_ROOT)
    os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"  # the others would take longer to load than most mutants to find
    settings.register_profile("without shrinking", phases=[Phase.explicit, Phase.generate])
    settings.load_profile("without shrinking")
    with tempfile.TemporaryDirectory(prefix="harness-mutant-") as directory, contextlib.redirect_stdout(io.StringIO()):
        option = f"--{implementation.exercise}={implementation.write_to(Path(directory))}"
        sender.send(_first_failure(implementation.exercise, [option, f"--results={directory}"], seed, favorites))


def _first_failure(exercise: str, options: list[str], seed: int, favorites: Sequence[str]) -> str | None:
    order = Order(favorites)
    status = pytest.main(
        [
            *["-p", "xdist", "-p", "timeout", "-p", "hypothesispytest", "-p", "no:cacheprovider"],
            *["-n0", "-x", "--tb=no", f"--timeout={TEST_TIMEOUT_S}", f"--hypothesis-seed={seed}"],
            *["stateful_tests", *options, "-k", exercise, "-m", "not model_check"],  # a mutant changes no model
        ],
        plugins=[order],
    )
    if status != pytest.ExitCode.OK:
        assert order.failed is not None, f"pytest ended with {status!r}"
        return order.failed
    return CHAOS if run_chaos([*options, f"--seed={seed}"]) else None


if __name__ == "__main__":
    sys.exit(main())
