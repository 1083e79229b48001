"""``.ci/run`` takes the tests that a change can affect and a slice of the others, and says which it has left out."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.selection import RECENT_S, SLOWEST_FILES

ROOT = Path(__file__).parents[1]
NOW_S = 1_700_000_000

SLOW = "import pytest\n@pytest.mark.slow\ndef test_it(): pass\n"
OPTIONAL = {f"tests/{package}/test_{number}.py" for package in ("cli", "gate/a", "gate/b") for number in range(4)}
ESSENTIAL = f"{SLOW}pytestmark = pytest.mark.essential\n"
REQUIRED = {
    "tests/web/test_slow.py": ESSENTIAL,
    "tests/web/test_integration.py": ESSENTIAL.replace("slow", "integration"),
}
PACKAGES = [f"{top}/{name}" for top in ("tests", "src/fencepost") for name in (".", "cli", "gate", "gate/a", "gate/b")]


def collect(*options):
    command = [sys.executable, "-m", "pytest", "-n0", "-q", "--collect-only", *options]
    run = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)  # noqa: S603 - our own tests
    return {line for line in run.stdout.splitlines() if "::" in line}


@pytest.mark.integration
def test_each_test_is_in_exactly_one_of_the_environments_test_and_slow():
    expressions = re.findall(
        r'^commands = python -m pytest .*-m "((?:not )?slow [^"]*)"', (ROOT / "tox.ini").read_text(), re.MULTILINE
    )
    quick, slow = (collect("-m", expression) for expression in expressions)
    assert quick.isdisjoint(slow)
    assert quick | slow == collect()


class Repository:
    """A small project, whose first commit is not recent."""

    def __init__(self, directory):
        self.directory = directory
        self.git("init", "-q")
        files = {"pytest.ini": "[pytest]\nmarkers = slow\n essential\n integration\n", **REQUIRED}
        files |= {f"{package}/__init__.py": "" for package in PACKAGES}
        files["src/fencepost/gate/a/user.py"] = "import fencepost.gate.b.code"
        files |= dict.fromkeys(OPTIONAL, SLOW)
        files["tests/gate/a/test_0.py"] = SLOW.replace("slow", "integration")
        self.commit(NOW_S - 2 * RECENT_S, files)

    def git(self, *arguments, at_s=NOW_S):
        environment = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
        environment |= {"GIT_AUTHOR_DATE": f"{at_s} +0000", "GIT_COMMITTER_DATE": f"{at_s} +0000"}
        command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments]
        subprocess.run(command, cwd=self.directory, env=environment, check=True)  # noqa: S603 - our own command

    def commit(self, at_s, files):
        for name, text in files.items():
            (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
            (self.directory / name).write_text(text)
        self.git("add", *files)
        self.git("commit", "-q", "--no-gpg-sign", "-m", "A change", at_s=at_s)

    def run(self, *options):
        """Return the files that have run, in their order, and the reason for each of the others."""
        command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-p", "tests.selection", "-p", "xdist"]
        command += ["--import-mode=importlib", "-rp", "--slice=HEAD", *options]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
        environment |= {"PYTHONPATH": str(ROOT), "PYTHONSAFEPATH": "1"}  # the plugin is in our `tests`, not in its own
        output = subprocess.check_output(command, cwd=self.directory, env=environment, text=True)  # noqa: S603
        passed = re.findall(r"^PASSED (\S+)::", output, re.MULTILINE)
        left_out = dict(re.findall(r"^ +1  (\S+): (.*)", output, re.MULTILINE))
        assert sorted([*passed, *left_out]) == sorted([*REQUIRED, *OPTIONAL])
        assert len(re.findall(r"^ +\d+ s  tests/\S+$", output, re.MULTILINE)) == SLOWEST_FILES
        return passed, left_out


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path)


def files_in(directory):
    return {file for file in OPTIONAL if file.startswith(directory)}


@pytest.mark.integration
def test_the_tests_of_a_changed_package_and_of_its_users_run_and_the_nearest_come_first(repository):
    repository.commit(NOW_S - RECENT_S // 2, {"src/fencepost/gate/b/code.py": ""})
    repository.commit(NOW_S, {"LICENSE": ""})
    passed, left_out = repository.run()
    assert [set(passed[:2]), set(passed[2:6]), set(passed[6:10])] == [
        set(REQUIRED),
        files_in("tests/gate/b"),
        files_in("tests/gate/a"),
    ]
    assert set(left_out.values()) == {"unaffected, and in another slice"}


@pytest.mark.integration
def test_an_older_change_counts_only_on_request(repository):
    repository.commit(NOW_S - RECENT_S - 1, {"src/fencepost/cli/code.py": ""})
    repository.commit(NOW_S, {"LICENSE": ""})
    assert repository.run()[1].keys() & files_in("tests/cli")
    assert not repository.run("--since=HEAD~2")[1].keys() & files_in("tests/cli")


@pytest.mark.integration
def test_after_the_deadline_only_the_tests_of_every_commit_run(repository):
    repository.commit(NOW_S, {"src/fencepost/gate/b/code.py": ""})
    passed, left_out = repository.run("--deadline=1", "-n1")
    assert set(passed) == set(REQUIRED)
    assert {left_out[file] for file in files_in("tests/gate")} == {"after the deadline"}


@pytest.mark.slow
def test_the_slices_cover_all_tests_and_share_only_those_of_every_commit(repository):
    slices = set()
    for number in range(8):
        repository.commit(NOW_S, {"LICENSE": str(number)})
        slices.add(frozenset(repository.run()[0]))
    assert len(slices) == 3
    assert frozenset.union(*slices) == {*REQUIRED, *OPTIONAL}
    assert frozenset.intersection(*slices) == set(REQUIRED)
