"""Which files and checks a run refers to: ``--known``, ``-k``, equal base names, and the ``reproduce:`` command."""

import re
import shlex

import pytest

from tests.check_files import RACY
from tests.cli.helpers import COMMAND, INBOX, ROOT, fencepost, gate, run, written

QUICK = ("--seed", 1, "--effort", 0.1)
TAKE_THAT_IGNORES_A_FAILED_COMMIT = """
def take(con, name, quantity):
    con.execute("BEGIN IMMEDIATE")
    row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
    if row is None:
        con.execute("INSERT INTO inbox VALUES (?, ?)", (name, quantity))
    try:
        con.execute("COMMIT")
    except sqlite3.OperationalError:
        con.execute("ROLLBACK")
    if row and row != (quantity,):
        raise ValueError
    return row is None
"""


def write_files(directory, files):
    for name, text in files.items():
        (directory / name).parent.mkdir(exist_ok=True)
        (directory / name).write_text(text)


def rerun_first_failure(directory):
    _program, *arguments = shlex.split(written(directory)["failures"][0]["again"])
    return fencepost(directory, *arguments)


@pytest.mark.slow
def test_an_unknown_check_is_reported_with_those_of_its_technique(tmp_path):
    process = gate(tmp_path, f"{INBOX}::kill[taken]")
    assert process.returncode == 2
    available = "kill[short], kill[take], kill[open]"
    assert f"error: inbox.py: unknown check `kill[taken]` (available: {available})" in process.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("keywords", "reason"),
    [("nothing", "no check matches the selection"), ("syscalls and short", "the selected checks tested nothing")],
)
def test_an_unknown_verdict_has_a_reason(keywords, reason, tmp_path):
    write_files(tmp_path, {"racy.py": RACY})
    process = run(tmp_path, *COMMAND, "gate", "racy.py", "-k", keywords, PATH=str(tmp_path))  # hides strace
    assert process.returncode == 2
    assert f"\nerror: {reason}; " in process.stdout


@pytest.mark.slow
def test_a_known_failure_is_accepted_until_it_is_fixed(tmp_path):
    target = tmp_path / "wrong.py"
    target.write_text(INBOX.read_text() + 'POWER_CUT = "nothing"\n' + TAKE_THAT_IGNORES_A_FAILED_COMMIT)
    options = (*QUICK, "-k", "blocked or replay")
    pins = gate(tmp_path, target.name, *options, "--pin").stdout.partition("verdict: invalid\n")[2]
    assert '"wrong.py::blocked" = ' in pins

    (tmp_path / "pyproject.toml").write_text(f'[tool.fencepost]\nfiles = ["{target.name}"]\n{pins}')
    process = gate(tmp_path, *options)
    assert re.search(r"^  blocked +known failure ", process.stdout, re.MULTILINE)
    assert re.search(r"^known\[", process.stdout, re.MULTILINE)
    assert process.returncode == 0

    target.write_text(INBOX.read_text())
    process = gate(tmp_path, *QUICK)  # after a selection, nothing counts as fixed
    assert "wrong.py::blocked passed unexpectedly; remove it from [tool.fencepost.known]" in process.stdout
    assert process.returncode == 1


@pytest.mark.slow
def test_a_pinned_failure_in_a_subdirectory_is_known_from_anywhere(tmp_path):
    write_files(tmp_path, {"tests/racy.py": RACY, "other/racy.py": RACY, "pyproject.toml": ""})
    output = gate(tmp_path / "tests", "racy.py::interleave[short]", "--seed", 1, "--pin").stdout
    pins = output.partition("verdict: invalid\n")[2]
    assert '"tests/racy.py::interleave" = ' in pins
    (tmp_path / "pyproject.toml").write_text(pins)
    assert gate(tmp_path, "tests/racy.py::interleave[short]", "--seed", 1).returncode == 0
    assert gate(tmp_path / "other", "../tests/racy.py::interleave[short]", "--seed", 1).returncode == 0
    assert gate(tmp_path / "other", "racy.py::interleave[short]", "--seed", 1).returncode == 1


@pytest.mark.slow
def test_a_known_failure_in_a_file_that_was_not_run_does_not_count_as_fixed(tmp_path):
    write_files(tmp_path, {"racy.py": RACY, "good.py": INBOX.read_text()})
    assert gate(tmp_path, "good.py", *QUICK, "--known", "racy.py::interleave").returncode == 0


@pytest.mark.slow
def test_files_with_the_same_base_name_are_reported_separately(tmp_path):
    write_files(tmp_path, {"a/check.py": RACY, "b/check.py": RACY})
    process = gate(tmp_path, "a/check.py::interleave[short]", "--seed", 1, "b/check.py::interleave[short]")
    assert process.stdout.count("  reproduce: ") == 2
    assert [row["file"] for row in written(tmp_path)["techniques"]] == ["a/check.py", "b/check.py"]


@pytest.mark.slow
@pytest.mark.parametrize(("keywords", "techniques"), [("kill and short", ["kill"]), ("answers and my_", ["answers"])])
def test_a_keyword_matches_a_file_only_if_it_matches_no_check(keywords, techniques, tmp_path):
    write_files(tmp_path, {"my_kill.py": RACY})
    gate(tmp_path, "my_kill.py", *QUICK, "-k", keywords)
    assert [row["technique"] for row in written(tmp_path)["techniques"]] == techniques


@pytest.mark.slow
def test_the_rerun_command_repeats_the_options(tmp_path):
    write_files(tmp_path, {"racy.py": RACY, "racy.answers.txt": "other answers\n"})
    gate(tmp_path, "racy.py", "-k", "answers", "--strict", "--effort", 0.123456789, "--allow-program", "git")
    command = written(tmp_path)["failures"][0]["again"]
    assert "--allow-program git" in command
    assert rerun_first_failure(tmp_path).returncode == 1
    assert written(tmp_path)["effort"] == 0.123456789
    assert written(tmp_path)["failures"][0]["again"] == command


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("class Queue:\n    pass\n", "for another interface, start a check file with `fencepost try MODULE:CLASS`"),
        ("import nowhere\n", "jobs.py:1: cannot import jobs.py: ModuleNotFoundError"),
    ],
)
def test_a_file_that_is_no_solution_is_one_error_and_no_bug(source, expected, tmp_path):
    write_files(tmp_path, {"jobs.py": source})
    process = gate(tmp_path, "--worker", "jobs.py")
    assert process.returncode == 2
    assert " ".join(process.stdout.split()).count(expected) == 1


@pytest.mark.slow
def test_the_rerun_command_names_the_exercise(tmp_path):
    # Without --worker, a solution that lacks a function is not recognized as one.
    write_files(tmp_path, {"mine.py": (ROOT / "worker.py").read_text().replace("def finish(", "def _finish(")})
    gate(tmp_path, "--worker", "mine.py", "-x", "-k", "clauses")
    first = written(tmp_path)["failures"][0]
    assert rerun_first_failure(tmp_path).returncode == 1
    assert [failure["headline"] for failure in written(tmp_path)["failures"]] == [first["headline"]]
