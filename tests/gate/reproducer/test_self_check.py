"""The reproducer that a finding names is short, and its exit status says whether it has shown the bug."""

import ast
import sys

import pytest

from fencepost.findings.formatting import formatted
from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.reproducer.expectation import ACTUAL, Expectation, Printed
from fencepost.gate.reproducer.self_check import with_self_check
from tests.cli.helpers import gate, run

pytestmark = pytest.mark.slow

MAX_LINES = 70
CHECK_FILE = """
import notes

def open(path): return path
def save(path, text: str): notes.save(path, text)
def load(path): return notes.load(path)
"""
NOTES = """
import os, pathlib

def load(path):
    return pathlib.Path(path).read_text() if os.path.exists(path) else None
"""
IN_PLACE = """
def save(path, text):
    pathlib.Path(path).write_text(text)
"""
BY_RENAME = """
def save(path, text):
    temporary = pathlib.Path(f"{path}.{os.getpid()}")
    temporary.write_text(text)
    temporary.replace(path)
"""
WITH_STALE_LOCK = """
import time

def save(path, text):
    while os.path.exists(path + ".lock"):
        time.sleep(0.01)
    os.mkdir(path + ".lock")
    pathlib.Path(path + ".new").write_text(text)
    os.replace(path + ".new", path)
    os.rmdir(path + ".lock")
"""


def write_reproducer(directory, save, check):
    (directory / "check_notes.py").write_text(CHECK_FILE)
    (directory / "notes.py").write_text(NOTES + save)
    assert gate(directory, f"check_notes.py::{check}", "--seed", "1", "-x").returncode == 1
    (file,) = directory.glob("fencepost-results/reproduce_*.py")
    assert len(file.read_text().splitlines()) <= MAX_LINES
    return file


def conclusion(directory, file):
    process = run(directory, sys.executable, "-B", file, PYTHONPATH=".", TMPDIR=str(directory))
    return process.returncode, process.stdout.splitlines()[-1]


@pytest.mark.parametrize("check", ["interleave[short]", "interrupt[short]"])
def test_it_fails_until_the_bug_is_fixed(tmp_path, check):
    file = write_reproducer(tmp_path, IN_PLACE, check)
    assert conclusion(tmp_path, file) == (1, "This run showed the bug.")

    (tmp_path / "notes.py").write_text(NOTES + BY_RENAME)
    status, line = conclusion(tmp_path, file)
    assert status == 0
    assert line.startswith("This run did not show the bug: ")


def test_a_program_that_ends_early_says_that_it_cannot_tell(tmp_path):
    file = write_reproducer(tmp_path, IN_PLACE, "interrupt[short]")
    file.write_text(file.read_text().replace("tempfile.mkdtemp()", "'/no/such/directory'"))
    status, line = conclusion(tmp_path, file)
    assert status == 2
    assert "cannot tell whether the bug is there" in line


def test_the_status_is_right_if_the_code_ignores_sigchld(tmp_path):
    program = """
import signal
from fencepost import confirm_bug
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
with confirm_bug(prints=[("actual:  ", "1")]):
    print("expected: 2")
    print("actual:  ", repr(2))
"""
    process = run(tmp_path, sys.executable, "-c", program)
    assert (process.returncode, process.stderr) == (0, "")


def test_a_hang_is_shown_and_ended(tmp_path):
    file = write_reproducer(tmp_path, WITH_STALE_LOCK, "kill[open]")
    assert conclusion(tmp_path, file) == (1, "This run showed the bug.")


def test_a_long_value_is_spread_over_several_lines():
    value = repr([f"it's job\n{number}" for number in range(50)] + ["x" * 300])
    draft = Draft(lines=("import os", "", "print()"), expectation=Expectation((Printed(ACTUAL, value),)))
    lines = formatted(with_self_check(draft.lines, draft))
    assert max(map(len, lines)) < 120
    assert value in [node.value for node in ast.walk(ast.parse("\n".join(lines))) if isinstance(node, ast.Constant)]
