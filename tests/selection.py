"""A pytest plugin with which ``.ci/run`` chooses among the slow tests and the integration tests.

The tests run in this order:

1. those of every commit, which are marked ``essential``;
2. those that the changes can affect, nearest first, as ``impact`` finds them;
3. a third of the other files, chosen by the hash of the commit.

After the deadline, no test of the last two groups starts. The run ends with the files that have taken the most time,
and with those that it has left out.
"""

import math
import time
import zlib
from collections import Counter
from pathlib import Path

import pytest
from xdist.workermanage import WorkerController

from tests.impact import GitError, UseGraph, git

SLICES = 3
RECENT_S = 4 * 3600
"""Commits are pushed in batches, and CI does not know where a batch begins. Those this close to the last one count."""
SLOWEST_FILES = 10

LEFT_OUT = "left out"
UNAFFECTED = "unaffected, and in another slice"
TOO_LATE = "after the deadline"
REASON = pytest.StashKey[str]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--slice", metavar="COMMIT", help="run the tests that .ci/run would run for this commit")
    parser.addoption("--since", metavar="COMMIT", help="with --slice, the changes begin after this commit")
    parser.addoption("--deadline", type=int, metavar="SECONDS", help="with --slice, a time as from `date +%%s`")


def pytest_configure(config: pytest.Config) -> None:
    if commit := config.getoption("slice"):
        try:
            config.pluginmanager.register(Selection(config, commit))
        except GitError as error:
            raise pytest.UsageError(error) from None


def changed_files(root: Path, commit: str, since: str | None) -> set[str]:
    """Return the files that have changed after ``since``, or else in the recent commits. A renamed one counts twice."""
    (committed_at,) = git(root, "log", "-1", "--format=%ct", commit, "--")
    commits = [f"{since}..{commit}"] if since else [f"--max-age={int(committed_at) - RECENT_S}", commit]
    return set(git(root, "log", "--format=", "--name-only", "--no-renames", *commits, "--")) - {""}


def runs_on_every_commit(item: pytest.Item) -> bool:
    return item.get_closest_marker("essential") is not None


def file_of(test: pytest.Item | pytest.TestReport) -> str:
    return test.nodeid.partition("::")[0]


class Selection:
    """Orders the tests for one commit, and skips those that it leaves out. A file stays together, to share servers."""

    def __init__(self, config: pytest.Config, commit: str) -> None:
        (self.hash,) = git(config.rootpath, "rev-parse", "--verify", f"{commit}^{{commit}}")
        self.deadline = config.getoption("deadline")
        self.seconds: Counter[str] = Counter()
        if hasattr(config, "workerinput"):
            self.distances = config.workerinput["distances"]
        else:
            changed = changed_files(config.rootpath, self.hash, config.getoption("since"))
            self.distances = UseGraph(config.rootpath).distances(changed)

    def pytest_configure_node(self, node: WorkerController) -> None:
        """Spare each worker of xdist the seconds that it takes to parse the repository."""
        node.workerinput["distances"] = self.distances

    @pytest.hookimpl(trylast=True)  # after pytest has grouped the tests by their fixtures
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        required = {file_of(item) for item in items if runs_on_every_commit(item)}
        for item in items:
            file = file_of(item)
            is_in_slice = zlib.crc32(file.encode()) % SLICES == int(self.hash, 16) % SLICES
            if not (runs_on_every_commit(item) or file in self.distances or is_in_slice):
                item.stash[REASON] = UNAFFECTED

        def rank(item: pytest.Item) -> tuple[bool, float, int]:
            # Among equals, the hash decides, so that a deadline does not always cut off the same files.
            file = file_of(item)
            return file not in required, self.distances.get(file, math.inf), zlib.crc32(f"{self.hash} {file}".encode())

        items.sort(key=rank)

    @pytest.hookimpl(tryfirst=True)  # before any fixture
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        if self.deadline and time.time() > self.deadline and not runs_on_every_commit(item):
            item.stash.setdefault(REASON, TOO_LATE)
        if reason := item.stash.get(REASON, None):
            item.user_properties.append((LEFT_OUT, reason))
            pytest.skip(reason)

    @pytest.hookimpl(tryfirst=True)
    def pytest_report_teststatus(self, report: pytest.TestReport) -> tuple[str, str, str] | None:
        """Count these apart from the skipped tests, among which a real skip would be lost."""
        if report.when == "setup" and LEFT_OUT in dict(report.user_properties):
            return LEFT_OUT, "-", LEFT_OUT.upper()
        return None

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.seconds[file_of(report)] += report.duration

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        terminalreporter.section(f"the slowest files, of {self.seconds.total():.0f} s in all workers")
        for file, seconds in self.seconds.most_common(SLOWEST_FILES):
            terminalreporter.line(f"{seconds:>4.0f} s  {file}")

        reports = terminalreporter.stats.get(LEFT_OUT, [])
        counts = Counter((dict(each.user_properties)[LEFT_OUT], file_of(each)) for each in reports)
        terminalreporter.section(f"{len(reports)} tests were left out")
        for (reason, file), count in sorted(counts.items()):
            terminalreporter.line(f"{count:>4}  {file}: {reason}")
