"""A failure is a program on the library alone: calls become the bodies of the functions that make them."""

from __future__ import annotations

import ast
import subprocess
import sys
from pathlib import Path

from hypothesis import given
from hypothesis import strategies as st

from fencepost.model.base import Call, Operation, Raised, Ticket
from fencepost.program.tools import while_written
from fencepost.reproducer.dependencies import needed
from fencepost.reproducer.render import Cut, alone, opened_at_once, program, told
from fencepost.target.source import module_at

SUBJECT = '''
import asyncio
import shelve
from pathlib import PurePath

LIMIT = 3

def open(path):
    return shelve.open(path)

def put(q, job):
    """Put a job in."""
    q[str(LIMIT)] = job.encode()

def claim(q):
    item = q.get("3")
    return item and (item, item)

def ack(q, item):
    del q[item.name]

def look(q, name):
    if name in q:
        return 1
    return asyncio.run(helper(name))

async def helper(name):
    return PurePath(name).name
'''


def test_calls_are_told_as_the_library_sees_them(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(SUBJECT)
    subject = module_at(tmp_path / "mine.py", "mine as a system")
    story: list[Operation | str] = [
        Operation(Call("put", ("a",)), None),
        Operation(Call("claim", ticket=Ticket(1)), "a"),
        "another process:",
        Operation(Call("ack", (Ticket(1),)), Raised("KeyError"), 1),
        Operation(Call("wait", (5,)), None),
    ]
    assert program(subject, story) == [
        "import contextlib",
        "import time",
        "import shelve",
        "q = shelve.open('queue.db')",
        "q2 = shelve.open('queue.db')",
        "q[str(3)] = b'a'",
        "t1 = q.get('3')  # got 'a'",
        "# another process:",
        "with contextlib.suppress(Exception):",
        "    del q2[t1.name]  # raises KeyError",
        "time.sleep(5)",
    ]


@given(st.permutations("ABCDE"), st.integers(0, 4))
def test_what_is_needed_runs_and_nothing_else_comes_along(names: list[str], wanted: int) -> None:
    chain = [f"{name} = {before} + 1" for before, name in zip(["len(os.path.sep)", *names], names, strict=False)]
    lines = needed(ast.parse("\n".join(["import json, os.path", *chain])).body, [names[wanted]])
    assert lines == ["import os.path", *chain[: wanted + 1]]


def test_a_setting_of_the_file_and_a_call_without_the_handle_are_not_left_out(tmp_path: Path) -> None:
    more = "import os\nopen.note = 1\ndef names(q):\n    os.chdir(q)\n    return os.listdir()\n"
    (tmp_path / "mine.py").write_text(SUBJECT + more)
    lines = program(module_at(tmp_path / "mine.py", "mine as a system"), [Operation(Call("names"), [])])
    assert ("open.note = 1" in lines, lines[-1]) == (True, "os.listdir()  # []")


def test_a_local_name_in_a_text_is_not_that_of_python(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(SUBJECT + "def add(q, job):\n    id = len(q)\n    q[f'job {id}'] = f'{job}!'\n")
    lines = program(
        module_at(tmp_path / "mine.py", "mine as a system"), [Operation(Call("add", ("a",)), None), "and then"]
    )
    assert lines[-2] == "q[f'job {id}'] = 'a!'"


def test_what_cannot_be_put_in_comes_along_with_what_it_needs(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(SUBJECT)
    subject = module_at(tmp_path / "mine.py", "mine as a system")
    lines = program(subject, [Operation(Call("look", ("a",)), "a")])
    assert "def look(q, name):" in lines
    assert "async def helper(name):" in lines
    assert "from pathlib import PurePath" in lines
    assert lines[-1] == "look(q, 'a')  # 'a'"
    assert told(subject, Operation(Call("look", ("a",)), "a")) == lines[-1]


def prints(lines: list[str], folder: Path) -> str:
    return subprocess.check_output([sys.executable, "-c", "\n".join(alone(lines))], cwd=folder, text=True, timeout=30)  # noqa: S603


def test_the_handle_and_the_ticket_of_a_disturbed_call_go_on(tmp_path: Path) -> None:
    text = "def open(path): return [1, 2]\ndef claim(q): return 'a', q.pop()\n"
    (tmp_path / "mine.py").write_text(text + "def ack(q, t):\n    both = [*q, t]\n    q.clear()\n    return both\n")
    claim, ack = Operation(Call("claim", ticket=Ticket(1)), "a"), Operation(Call("ack", (Ticket(1),)), [1, 2])
    lines = program(module_at(tmp_path / "mine.py", "mine"), [Cut(while_written, 1, claim), ack], prints=True)
    assert prints(lines, tmp_path) == "[1, 2]\n"


def test_two_programs_open_at_the_same_time(tmp_path: Path) -> None:
    text = "import threading\nboth = threading.Barrier(2)\ndef open(path): return both.wait(20)\n"
    (tmp_path / "mine.py").write_text(text + "def say(q): print(end=str(q))\ndef close(q): pass\n")
    subject, say = module_at(tmp_path / "mine.py", "mine"), Call("say")
    assert prints(opened_at_once(subject, Operation(say, None), Operation(say, None, 1)), tmp_path) in ("01", "10")


def test_only_the_imports_of_tools_are_replaced(tmp_path: Path) -> None:
    assert alone(["from fencepost import worker"]) == ["from fencepost import worker"]
    own = ["import sqlite3", "class Own(sqlite3.Connection): pass"]
    made = "before_statement(lambda: sqlite3.connect('', factory=Own).execute('SELECT 1'), 1, lambda: print('here'))"
    assert prints(["from fencepost import before_statement", *own, made], tmp_path) == "here\n"
