"""The value of a secret variable is in no result, and the reproducers and the saved answers work without it."""

import stat
import sys

import pytest

from fencepost.base import text
from fencepost.findings.formatting import formatted
from fencepost.gate.report.answers import result_text
from fencepost.gate.reproducer import power_loss
from fencepost.gate.reproducer.expectation import ACTUAL, Ending, Expectation, Printed
from fencepost.program.power_loss import restore_files, unpacked
from tests.check_files import COUNTERS, write_check_file
from tests.cli.helpers import gate, run

pytestmark = pytest.mark.essential

SECRET = "sk_live_9fQ2xL7vB4nR8tZ1mK6c"  # noqa: S105 - made up
DOTENV = f"import os\ndef load(): os.environ['PAYMENTS_API_KEY'] = {SECRET!r}\n"
CHECK_FILE = """
import os, dotenv
dotenv.load()
KEY = os.environ["PAYMENTS_API_KEY"]
"""
ADD = """
def add(con, key=(KEY,)):
    if not key.startswith("sk_"):
        raise ValueError("wrong key")
    _add(con, "a")
    return total(con), "x" * 45, key
"""
LOADS_IN_OPEN = """
import os, dotenv
_open = open
def open(path):
    dotenv.load()
    return _open(path)
def add(con):
    _add(con, "a")
    return os.environ["PAYMENTS_API_KEY"], total(con)
"""


@pytest.fixture
def secret(monkeypatch):
    monkeypatch.setattr(text, "_secrets", {})
    monkeypatch.setattr(text, "_known_environment", {})
    monkeypatch.setenv("PAYMENTS_API_KEY", SECRET)


def assert_hidden(directory, *processes):
    """No part may be left, wherever the secret is cut off or wrapped."""
    files = [*directory.glob("fencepost-results/**/*"), *directory.glob("*.answers.txt")]
    texts = {path.name: path.read_text(errors="replace") for path in files if path.is_file()}
    texts["output"] = "".join(process.stdout + process.stderr for process in processes)
    assert [name for name, each in texts.items() if SECRET[:10] in each or SECRET[-6:] in each] == []


@pytest.mark.usefixtures("secret")
def test_an_outcome_with_a_secret_equals_its_masked_form():
    expectation = Expectation((Printed(ACTUAL, "('***', 1)"),))
    assert expectation.mismatch([Printed(ACTUAL, repr((SECRET, 1)))], Ending.FINISHES) is None
    assert expectation.mismatch([Printed(ACTUAL, repr((SECRET, 2)))], Ending.FINISHES)


@pytest.mark.usefixtures("secret")
def test_a_secret_is_hidden_before_it_is_cut_off_or_wrapped():
    assert result_text("x" * 60 + SECRET) == repr("x" * 60 + "***")
    assert formatted([f"# {'x' * 75}{SECRET}"]) == [f"# {'x' * 75}***"]


@pytest.mark.usefixtures("secret")
@pytest.mark.parametrize("size", [1, 1000], ids=["literal", "packed"])
def test_a_file_is_restored_with_the_secret_of_the_environment(size, tmp_path, monkeypatch):
    content = b"x" * size + SECRET.encode()
    (file,) = eval("".join(power_loss._argument(("data", stat.S_IFREG | 0o600, content))), {"unpacked": unpacked})  # noqa: S307 - our own code
    assert SECRET.encode() not in file[2]
    monkeypatch.chdir(tmp_path)
    restore_files(file)
    assert (tmp_path / "data").read_bytes() == content


@pytest.mark.slow
@pytest.mark.parametrize("source", [CHECK_FILE + COUNTERS + ADD, COUNTERS + LOADS_IN_OPEN], ids=["import", "open"])
def test_a_reproducer_shows_its_bug_without_the_secret(source, tmp_path):
    (tmp_path / "dotenv.py").write_text(DOTENV)
    write_check_file(tmp_path, source)
    process = gate(tmp_path, "mine.py", "-k", "interleave and add", "--seed=1", "--effort=0.1", "--issue")
    assert process.returncode == 1, process.stdout
    programs = sorted(tmp_path.glob("fencepost-results/*.py"))
    runs = [run(tmp_path, sys.executable, program, PYTHONPATH=str(tmp_path)) for program in programs]
    assert [(each.returncode, each.stdout.splitlines()[-1]) for each in runs] == [(1, "This run showed the bug.")] * 2
    assert_hidden(tmp_path, process, *runs)


@pytest.mark.slow
def test_saved_answers_are_compared_with_and_without_the_secret(tmp_path):
    dotenv, saved = tmp_path / "dotenv.py", tmp_path / "mine.answers.txt"
    write_check_file(tmp_path, CHECK_FILE + COUNTERS + ADD)

    def answers(*options):
        return gate(tmp_path, "mine.py", "-k", "answers", "--strict", *options)

    dotenv.write_text(DOTENV)
    assert_hidden(tmp_path, answers("--keep"))
    assert answers().returncode == 0
    saved.write_text(saved.read_text().replace("(1.0, ", "(7.0, "))
    assert answers().returncode == 1

    # Under an innocent name, the table is saved as it was before secrets were masked.
    dotenv.write_text(DOTENV.replace("PAYMENTS_API_KEY", "PAYMENTS"))
    write_check_file(tmp_path, CHECK_FILE.replace("PAYMENTS_API_KEY", "PAYMENTS") + COUNTERS + ADD)
    answers("--keep")
    assert SECRET in saved.read_text()
    dotenv.write_text(DOTENV)
    write_check_file(tmp_path, CHECK_FILE + COUNTERS + ADD)
    assert answers().returncode == 0


@pytest.mark.slow
def test_files_with_a_secret_are_not_saved_as_evidence(tmp_path):
    (tmp_path / "dotenv.py").write_text(DOTENV)
    source = """
import pathlib
POWER_CUT = "durable"
def open(path): return pathlib.Path(path)
def save(file):
    with file.with_name("key").open("w") as other:
        other.write(KEY)
        other.flush()
        os.fsync(other.fileno())
    os.fsync(os.open(file.parent, os.O_RDONLY))
    file.write_text("saved")
def load(file): return file.read_text() if file.exists() else None
"""
    write_check_file(tmp_path, CHECK_FILE + source)
    process = gate(tmp_path, "mine.py", "-k", "power_cut", "--seed=1", "--effort=0.1")
    assert "the files are not saved, since they hold a secret" in process.stdout
    assert_hidden(tmp_path, process)
