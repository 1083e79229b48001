"""``fencepost explore`` as a user calls it."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from fencepost.runner import Check, Runner

INBOX = Path(__file__).parents[2] / "examples" / "inbox.py"


def explore(file: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "fencepost", "explore", str(file)]
    return subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603 - our own command


def test_a_model_is_shown_by_its_replies() -> None:
    done = explore(INBOX)
    assert (done.returncode, done.stderr) == (0, "")
    assert "9 states, 36 steps" in done.stdout
    assert "raises ValueError    after take('a', 1), take('a', 5)" in done.stdout


def test_threads_are_proposed_if_the_handle_allows_them(tmp_path: Path) -> None:
    one = "isolation_level=None)"
    (tmp_path / "mine.py").write_text(INBOX.read_text().replace(one, f"check_same_thread=False, {one}"))
    assert "say THREADS = True" in explore(tmp_path / "mine.py").stdout
    assert "THREADS" not in explore(INBOX).stdout


def test_a_broken_invariant_is_told_with_a_shortest_program(tmp_path: Path) -> None:
    invariant = '\n    invariants = {"at most 5": lambda before, call, after, reply: after.total <= 5}\n'
    (tmp_path / "mine.py").write_text(
        INBOX.read_text().replace("    empty = State()\n", f"    empty = State(){invariant}")
    )
    done = explore(tmp_path / "mine.py")
    assert done.returncode == 1
    assert done.stdout == "an invariant of the model is broken: at most 5: not after take('a', 1), take('b', 5)\n"


def test_a_file_without_a_model_is_told(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text("")
    assert explore(tmp_path / "mine.py").returncode == 2


QUEUE = """
import sqlite3
from fencepost import LeaseQueue

MODEL = LeaseQueue(jobs=1)

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS job (id INTEGER PRIMARY KEY, name TEXT, rest INTEGER DEFAULT 0)")
    return con

def wait(path, seconds):
    open(path).execute("UPDATE job SET rest = rest - ?", (seconds,))

def put(q, job):
    q.execute("INSERT INTO job (name) VALUES (?)", (job,))

def claim(q):
    first = "SELECT min(id) FROM job WHERE rest <= 0"
    return q.execute(f"UPDATE job SET rest = 10 WHERE id = ({first}) RETURNING name, id").fetchone()

def ack(q, ticket):
    q.execute("UPDATE job SET rest = 1000000 WHERE id = ?", (ticket,))

def nack(q, ticket):
    q.execute("UPDATE job SET rest = 0 WHERE id = ?", (ticket,))
"""


def test_the_options_are_read_off_the_queue(tmp_path: Path) -> None:
    """This one keeps its time in the file, so that ``wait`` has to change it there."""
    (tmp_path / "mine.py").write_text(QUEUE)
    *_, last = explore(tmp_path / "mine.py").stdout.splitlines()
    options = "lease_s=10, ticket_ends='never', silent=True, jobs=1"
    assert last == f"The file does all of this, if MODEL = LeaseQueue({options})."


def test_what_goes_wrong_beyond_the_options_is_told_apart(tmp_path: Path) -> None:
    """One call after another, it does not what its model says; after a Ctrl-C, it locks everybody out as well."""
    ack = 'UPDATE job SET rest = 1000000 WHERE id = ?", (ticket,))'
    assert ack in QUEUE
    (tmp_path / "mine.py").write_text(
        QUEUE.replace(f'q.execute("{ack}', f'q.execute("BEGIN")\n    q.execute("{ack}\n    q.execute("COMMIT")')
    )
    with Runner(tmp_path / "mine.py") as runner:
        results = [
            runner.run(check)
            for check in (Check("replay", "1-of-1"), Check("interrupt", "nack"), Check("interrupt", "ack"))
        ]
    assert [result.verdict for result in results] == ["wrong", "right", "wrong"]
    assert results[-1].followed.startswith("LeaseQueue(lease_s=10,")
