"""Run the mutation tests on the harness alone: the tests in ``stateful_tests``, with one seed.

The gate leaves out the programs of a contract that the harness makes needless. So the harness must find each mutant
that one of those has found, and must pass each correct implementation. A mutant takes the place of the shipped file.

The tests are collected once, and each implementation gets a fork of that process.
"""

import argparse
import multiprocessing
import os
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from multiprocessing.connection import Connection, wait
from pathlib import Path

import pytest
from hypothesis import Phase, settings

from chaos.targets import Client, Worker
from stateful_tests.runner.fencepost_gate import clauses_of_the_harness
from tests.mutation.corpus import EXERCISES, PROJECT_ROOT, Expectation, Implementation, implementations
from tests.mutation.record import load_record

TEST_TIMEOUT_S = 120  # a mutant may hang

CORRECT = "correct"
NEEDS_THE_HARNESS = "needed"
OTHER = "other"
"""A mutant that is left to `fencepost gate`."""
UP_TO_THE_OWNER = "client: the journal is a WAL"
"""The contract advises against this, but the gate takes the journal mode from the shipped file."""


@dataclass(eq=False)
class Run:
    """What the tests have done with one implementation."""

    failed: str | None = None
    durations: Counter[str] = field(default_factory=Counter)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            self.failed = report.nodeid
        elif report.when == "call":
            self.durations[report.nodeid] = report.duration


@dataclass(eq=False)
class Examiner:
    """A pytest plugin that runs the collected tests on each implementation, until one fails."""

    selected: list[Implementation]
    failures: dict[Implementation, str | None] = field(default_factory=dict)
    finds: Counter[str] = field(default_factory=Counter)
    durations: Counter[str] = field(default_factory=Counter)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        from stateful_tests.cases.coverage import each_pair  # noqa: PLC0415 - pytest must be the first to import it

        for target in (Worker, Client):
            each_pair(target)  # so that the forks inherit the searches of the model
        for implementation, run in self._runs(session):
            self.failures[implementation] = run.failed
            self.durations |= run.durations
            self.finds[run.failed or ""] += 1
            if (run.failed is None) != (implementation.expectation is Expectation.PASSES):
                outcome = f"is correct, but fails {run.failed}" if run.failed else "not found"
                print(f"{implementation.title}: {outcome}", flush=True)
        return True

    def _runs(self, session: pytest.Session) -> Iterator[tuple[Implementation, Run]]:
        context = multiprocessing.get_context("fork")
        waiting = self.selected[::-1]
        running = {}
        while waiting or running:
            while waiting and len(running) < (os.cpu_count() or 1):
                receiver, sender = context.Pipe(duplex=False)
                with sender:
                    process = context.Process(target=self._test, args=(session, waiting[-1], sender))
                    process.start()
                running[receiver] = (waiting.pop(), process)
            receiver, *_ = wait(list(running))
            implementation, process = running.pop(receiver)
            with receiver:
                run = receiver.recv()  # if a fork crashes, so does this process: that must not count as a find
            process.join()
            yield implementation, run

    def _test(self, session: pytest.Session, implementation: Implementation, sender: Connection) -> None:
        """Run the tests, first those that have found the most mutants for their time. This runs in a fork."""
        items = sorted(session.items, key=lambda item: self.durations[item.nodeid] / (self.finds[item.nodeid] + 0.1))
        if implementation.is_alternative:
            items = [item for item in items if not item.get_closest_marker("should")]
        run = Run()
        session.config.pluginmanager.register(run)
        session.config.pluginmanager.unregister(name="terminalreporter")
        with tempfile.TemporaryDirectory(prefix="harness-mutant-") as directory:
            file = implementation.write_to(Path(directory))
            vars(session.config.option).update({implementation.exercise: file, "results": Path(directory)})
            if implementation.expectation is not Expectation.PASSES:
                # Some tests apply only to the project's own file. The patch ends with this fork.
                {"worker": Worker, "client": Client}[implementation.exercise].is_shipped = True
            for item, following in zip(items, [*items[1:], None], strict=True):
                item.ihook.pytest_runtest_protocol(item=item, nextitem=following)
                if run.failed:
                    break
        sender.send(run)


def main() -> int:
    """Run the command. Return 1 if a correct implementation fails, or if a mutant that needs the harness passes."""
    parser = argparse.ArgumentParser(prog="python -m tests.mutation.harness", description=__doc__)
    parser.add_argument("text", nargs="*", help="test only the implementations whose titles contain one of these")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--only", choices=[CORRECT, NEEDS_THE_HARNESS, OTHER], action="append", help="default: all")
    arguments = parser.parse_args()

    os.chdir(PROJECT_ROOT)
    record = load_record()
    is_good = True
    for exercise in EXERCISES:
        left_out = clauses_of_the_harness(exercise)
        groups = {}
        for each in implementations(exercise):
            group = NEEDS_THE_HARNESS if record.get(each.title, {}).get("clauses") in left_out else OTHER
            group = OTHER if each.title == UP_TO_THE_OWNER else group
            group = CORRECT if each.expectation is Expectation.PASSES else group
            if group in (arguments.only or [group]) and any(text in each.title for text in arguments.text or [""]):
                groups[each] = group
        if groups:
            is_good &= report(exercise, groups, examine(exercise, list(groups), arguments.seed))
    return 0 if is_good else 1


def examine(exercise: str, selected: list[Implementation], seed: int) -> dict[Implementation, str | None]:
    """Return the name of a test that each implementation fails."""
    settings.register_profile("without shrinking", phases=[Phase.explicit, Phase.generate])
    settings.load_profile("without shrinking")
    (other,) = set(EXERCISES) - {exercise}
    examiner = Examiner(selected)
    status = pytest.main(
        [
            *["--disable-plugin-autoload", "-p", "xdist", "-p", "timeout", "-p", "hypothesispytest"],
            *["-p", "no:cacheprovider", "-n0", "-qq", "-s", "--tb=no"],
            *[f"--timeout={TEST_TIMEOUT_S}", f"--hypothesis-seed={seed}"],
            *[
                "stateful_tests",
                "-k",
                f"not {other}",
                "--ignore=stateful_tests/test_model.py",
            ],  # a mutant changes no model
        ],
        plugins=[examiner],
    )
    assert status == pytest.ExitCode.OK, f"pytest ended with {status!r}"
    return examiner.failures


def report(exercise: str, groups: dict[Implementation, str], failures: dict[Implementation, str | None]) -> bool:
    """Print the totals, and return whether they are good enough."""
    totals = Counter(groups.values())
    failed = Counter(group for each, group in groups.items() if failures[each])
    for group, total in totals.items():
        print(f"{exercise}.py, {group}: the harness fails {failed[group]} of {total}", flush=True)
    return failed[NEEDS_THE_HARNESS] == totals[NEEDS_THE_HARNESS] and not failed[CORRECT]


if __name__ == "__main__":
    sys.exit(main())
