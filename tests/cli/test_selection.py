"""Which files and checks a run means: ``--known``, ``-k``, equal base names, and the ``again:`` command."""

import shlex

import pytest

from tests.cli.test_gate import INBOX, ROOT, fencepost, gate, written
from tests.target.test_loader import RACY

QUICK = ("--seed", 1, "--effort", 0.1)


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)


def test_a_pinned_bug_in_a_subdirectory_is_known_from_anywhere(tmp_path):
    write(tmp_path, {"tests/racy.py": RACY, "other/racy.py": RACY, "pyproject.toml": ""})
    pins = gate(tmp_path / "tests", "racy.py::interleave[short]", "--seed", 1, "--pin").stdout.partition("invalid\n")[2]
    assert '"tests/racy.py::interleave" = ' in pins
    (tmp_path / "pyproject.toml").write_text(pins)
    assert gate(tmp_path, "tests/racy.py::interleave[short]", "--seed", 1).returncode == 0
    assert gate(tmp_path / "other", "../tests/racy.py::interleave[short]", "--seed", 1).returncode == 0
    assert gate(tmp_path / "other", "racy.py::interleave[short]", "--seed", 1).returncode == 1


def test_a_known_bug_in_a_file_that_was_not_run_is_not_gone(tmp_path):
    write(tmp_path, {"racy.py": RACY, "good.py": INBOX.read_text()})
    assert gate(tmp_path, "good.py", *QUICK, "--known", "racy.py::interleave").returncode == 0


def test_two_files_with_one_base_name_are_two_files(tmp_path):
    write(tmp_path, {"a/check.py": RACY, "b/check.py": RACY})
    done = gate(tmp_path, "a/check.py::interleave[short]", "--seed", 1, "b/check.py::interleave[short]")
    assert done.stdout.count("again:") == 2
    assert [row["file"] for row in written(tmp_path)["techniques"]] == ["a/check.py", "b/check.py"]


@pytest.mark.parametrize(("words", "rows"), [("kill and short", ["kill"]), ("answers and my_", ["answers"])])
def test_a_keyword_means_a_file_only_if_it_means_no_check(words, rows, tmp_path):
    write(tmp_path, {"my_kill.py": RACY})
    gate(tmp_path, "my_kill.py", *QUICK, "-k", words)
    assert [row["technique"] for row in written(tmp_path)["techniques"]] == rows


def again(folder):
    return fencepost(folder, *shlex.split(written(folder)["failures"][0]["again"])[1:])


def test_again_repeats_the_options(tmp_path):
    write(tmp_path, {"racy.py": RACY, "racy.answers.txt": "other answers\n"})
    gate(tmp_path, "racy.py", "-k", "answers", "--strict", "--effort", 0.123456789, "--block-network")
    first = written(tmp_path)
    assert again(tmp_path).returncode == 1
    assert (written(tmp_path)["effort"], written(tmp_path)["failures"][0]["again"]) == (
        0.123456789,
        first["failures"][0]["again"],
    )
    assert "--block-network" in first["failures"][0]["again"]


def test_again_names_the_exercise(tmp_path):
    """Without ``--worker``, a solution that lacks a function is not recognized."""
    write(tmp_path, {"mine.py": (ROOT / "worker.py").read_text().replace("def finish(", "def _finish(")})
    gate(tmp_path, "--worker", "mine.py", "-x", "-k", "clauses")
    first = written(tmp_path)["failures"][0]
    assert again(tmp_path).returncode == 1
    assert [failure["headline"] for failure in written(tmp_path)["failures"]] == [first["headline"]]
