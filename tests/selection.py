"""A pytest plugin with which ``.ci/run`` chooses among the slow tests. It lists the files that it has left out.

The tests run in this order:

1. those of every commit, which are marked ``essential``, or ``integration`` but not ``slow``;
2. those of the packages that have changed, and among them first those that are nearest to a change;
3. a third of the other files, chosen by the hash of the commit.

After the deadline, no test of the last two groups starts.
"""

import subprocess
import time
import zlib
from collections import Counter
from collections.abc import Iterable
from pathlib import Path, PurePosixPath

import pytest

SLICES = 3
RECENT_S = 4 * 3600
"""Commits are pushed in batches, and CI does not know where a batch begins. Those this close to the last one count."""

HARNESS_TESTS = ("tests/harness", "tests/mutation")
TESTS_ELSEWHERE = {
    ".ci": ("tests/harness",),
    "README.md": ("tests/test_docs.py", "tests/harness"),
    "benchmarks": ("tests/benchmarks",),
    "chaos": HARNESS_TESTS,
    "client.py": (*HARNESS_TESTS, "tests/gate/exercises"),
    "docs": ("tests/test_docs.py",),
    "docs/contracts": ("tests/gate/exercises",),
    "docs/lease-queue.md": ("tests/harness",),
    "model": (*HARNESS_TESTS, "tests/gate/exercises"),
    "src/_fencepost_pytest.py": ("tests/web/plugin",),
    "src/fencepost/_moved": ("tests/test_moved.py",),
    "src/fencepost/chaos": ("tests/test_docs.py",),
    "src/fencepost/django.py": ("tests/web/plugin",),
    "src/fencepost/sandbox": ("tests/cli", "tests/web/replay"),
    "stateful_tests": HARNESS_TESTS,
    "worker.py": (*HARNESS_TESTS, "tests/gate/exercises"),
    "worker_postgres.py": ("tests/gate/exercises", "tests/races/test_shipped_queue.py"),
}
"""The tests of the code that ``tests/`` does not mirror."""

LEFT_OUT = "left out"
UNCHANGED = "unchanged, and in another slice"
TOO_LATE = "after the deadline"
REASON = pytest.StashKey[str]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--slice", metavar="COMMIT", help="run the tests that .ci/run would run for this commit")
    parser.addoption("--since", metavar="COMMIT", help="with --slice, the changes begin after this commit")
    parser.addoption("--deadline", type=int, metavar="SECONDS", help="with --slice, a time as from `date +%%s`")


def pytest_configure(config: pytest.Config) -> None:
    if commit := config.getoption("slice"):
        config.pluginmanager.register(Selection(config, commit))


def git(root: Path, *arguments: str) -> list[str]:
    process = subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True, check=False)  # noqa: S603, S607
    if process.returncode:
        raise pytest.UsageError(f"git {arguments[0]}: {process.stderr.strip()}")
    return process.stdout.splitlines()


def changed_files(root: Path, commit: str, since: str | None) -> set[str]:
    """Return the files that have changed after ``since``, or else in the recent commits. A renamed one counts twice."""
    (committed_at,) = git(root, "log", "-1", "--format=%ct", commit, "--")
    commits = [f"{since}..{commit}"] if since else [f"--max-age={int(committed_at) - RECENT_S}", commit]
    return set(git(root, "log", "--format=", "--name-only", "--no-renames", *commits, "--")) - {""}


def places_in_tests(changed: str) -> list[PurePosixPath]:
    """Return where the tests of a file are, or would be: ``src/fencepost/web/a.py`` has ``tests/web/a.py``."""
    path = PurePosixPath(changed)
    places = []
    for code, tests in TESTS_ELSEWHERE.items():
        if path.is_relative_to(code):
            places += map(PurePosixPath, tests)
    mirrored = [directory for directory in ("src/fencepost", "tests") if path.is_relative_to(directory)]
    return [*places, *("tests" / path.relative_to(directory) for directory in mirrored)]


def nearness(test_file: str, places: Iterable[PurePosixPath]) -> int:
    """Return the most levels below ``tests/`` that a file shares with a place. It is 0 if its package is unchanged."""
    path = PurePosixPath(test_file)
    shared = [part for place in places for part in (path, *path.parents) if place.is_relative_to(part)]
    return max([0, *(len(part.parts) - 1 for part in shared)])


def runs_on_every_commit(item: pytest.Item) -> bool:
    return item.get_closest_marker("essential") is not None or item.get_closest_marker("slow") is None


class Selection:
    """Orders the tests for one commit, and skips those that it leaves out. A file stays together, to share servers."""

    def __init__(self, config: pytest.Config, commit: str) -> None:
        (self.hash,) = git(config.rootpath, "rev-parse", "--verify", f"{commit}^{{commit}}")
        changed = changed_files(config.rootpath, self.hash, config.getoption("since"))
        self.places = {place for file in changed for place in places_in_tests(file)}
        self.deadline = config.getoption("deadline")

    @pytest.hookimpl(trylast=True)  # after pytest has grouped the tests by their fixtures
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        files = {item: item.nodeid.partition("::")[0] for item in items}
        levels = {file: nearness(file, self.places) for file in set(files.values())}
        required = {files[item] for item in items if runs_on_every_commit(item)}
        for item, file in files.items():
            is_in_slice = zlib.crc32(file.encode()) % SLICES == int(self.hash, 16) % SLICES
            if not (runs_on_every_commit(item) or levels[file] or is_in_slice):
                item.stash[REASON] = UNCHANGED

        def rank(item: pytest.Item) -> tuple[bool, int, int]:
            # Among equals, the hash decides, so that a deadline does not always cut off the same files.
            file = files[item]
            return file not in required, -levels[file], zlib.crc32(f"{self.hash} {file}".encode())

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

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        reports = terminalreporter.stats.get(LEFT_OUT, [])
        counts = Counter((dict(each.user_properties)[LEFT_OUT], each.nodeid.partition("::")[0]) for each in reports)
        terminalreporter.section(f"{len(reports)} slow tests were left out")
        for (reason, file), count in sorted(counts.items()):
            terminalreporter.line(f"{count:>4}  {file}: {reason}")
