"""``kill`` kills a real process at each failpoint of a call."""

import contextlib
import sqlite3

import pytest

from fencepost.gate.exercises.worker_model import QUEUE
from fencepost.gate.reproducer.standalone import standalone
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, Status
from tests.check_files import write_check_file
from tests.gate.techniques.inboxes import INBOX, TAKE_IN_TWO_TRANSACTIONS
from tests.gate.techniques.support import (
    ROOT,
    assert_passed,
    check_source,
    difference,
    first_result,
    replace_once,
    run_program,
    run_reproducer,
    write_worker_solution,
)
from tests.gate.techniques.transfers import TRANSFER

HOOKS = [(operation, hook) for operation, hooks in QUEUE.hooks.items() for hook in hooks]

MISBEHAVES_IN_A_NEW_PROCESS = """
import os

plain_take = take
runner_pid = os.getpid()

def take(con, name, quantity):
    if os.getppid() != runner_pid:  # the process of the check is a child of the runner
        {statement}
    return plain_take(con, name, quantity)
"""

# As in optuna: a killed open() leaves no index. The next open() works, but the one after it adds a second row.
FAILS_IN_A_LATER_OPEN = """
import sqlite3, sys

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    if not con.execute("PRAGMA table_info(studies)").fetchall():
        con.execute("CREATE TABLE studies (name, trials)")
        con.execute("CREATE UNIQUE INDEX names ON studies (name)")
    con.execute("INSERT OR IGNORE INTO studies VALUES ('study', 0)")
    if con.execute("SELECT count(*) FROM studies").fetchone()[0] > 1:
        {failure}
    return con

def add(con): con.execute("UPDATE studies SET trials = trials + 1")
def trials(con): return con.execute("SELECT max(trials) FROM studies").fetchone()[0]
"""

KEEPS_ITS_TOTAL_IN_A_FILE = """
import builtins, contextlib

class Con(sqlite3.Connection):
    pass

def open(path):
    con = sqlite3.connect(path, isolation_level=None, factory=Con)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    con.file = path + "-files"
    return con

def take(con, name, quantity):
    new = con.execute("INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1", (name, quantity)).fetchone()
    if new:
        with builtins.open(con.file, "a") as file:
            print(quantity, file=file)
    elif con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    return bool(new)

def observe(path):
    rows = sqlite3.connect(path).execute("SELECT id, quantity FROM inbox ORDER BY id").fetchall()
    with contextlib.suppress(FileNotFoundError), builtins.open(path + "-files") as file:
        return State(tuple(rows), sum(map(int, file)))
    return State(tuple(rows), 0)
"""

MOVES_FILES_TO_THE_TEMPORARY_DIRECTORY = """
import io, os, shutil, tempfile

ALONE = True

def open(path):
    os.makedirs(path, exist_ok=True)
    return path

def put(path):
    io.open(f"{path}/{os.urandom(8).hex()}", "w").close()

def take(path):
    for name in sorted(os.listdir(path))[:1]:
        moved = shutil.move(f"{path}/{name}", tempfile.gettempdir())
        io.open(moved).close()
        os.remove(moved)

def count(path):
    return len(os.listdir(path))
"""

MOVE_IN_TWO_COMMITS = """
async def move(con):
    (left,), = await con.do(DEBIT)
    await con.do(CREDIT)
    return left
"""


def worker_that_commits_on_the_wrong_side_of(hook):
    source = (ROOT / "worker.py").read_text()
    reach = f'_reach(fault, "{hook}")'
    if hook == "after-commit":
        commit = 'con.execute("ROLLBACK" if con.total_changes == before else "COMMIT")'
        return replace_once(source, commit, f"{reach}; {commit}")
    return replace_once(source, reach, f'con.execute("COMMIT"); {reach}; con.execute("BEGIN")')


@pytest.mark.slow
@pytest.mark.parametrize(("operation", "hook"), HOOKS)
def test_a_commit_on_the_wrong_side_of_a_hook_is_found(operation, hook, tmp_path):
    with Runner(write_worker_solution(tmp_path, worker_that_commits_on_the_wrong_side_of(hook))) as runner:
        result = runner.run(Check("kill", operation))
    assert result.status is Status.FAILED
    assert f"killed by SIGKILL at the fault hook {hook}" in [entry.text for entry in result.finding.diagnostic.timeline]


@pytest.mark.integration
@pytest.mark.parametrize(
    ("statement", "status", "message"),
    [("os._exit(0)", Status.FAILED, "take() exits the process"), ("typo", Status.ERROR, "NameError")],
)
def test_what_goes_wrong_only_in_the_new_process_is_reported(statement, status, message, tmp_path):
    source = INBOX + MISBEHAVES_IN_A_NEW_PROCESS.format(statement=statement)
    result = check_source(tmp_path, source, Check("kill", "take"))
    assert result.status is status
    assert message in result.message


@pytest.mark.integration
def test_opening_a_file_is_a_failpoint(tmp_path):
    result = first_result(write_check_file(tmp_path, INBOX + KEEPS_ITS_TOTAL_IN_A_FILE), "kill")
    assert difference(result).startswith("afterwards, the state is State(taken=(('a', 1),), total=0); expected")


@pytest.mark.integration
def test_the_statements_that_a_coroutine_runs_in_threads_are_failpoints(tmp_path):
    result = check_source(tmp_path, TRANSFER + MOVE_IN_TWO_COMMITS, Check("kill", "short", seed=1))
    assert result.status is Status.FAILED

    process = run_reproducer(tmp_path, result)
    assert process.stdout == "expected: (4, 6) or (5, 5)\nactual:   (4, 5)\n"
    assert not process.stderr


@pytest.mark.smoke
def test_the_temporary_file_of_a_killed_process_is_gone_in_the_next_trial(tmp_path):
    assert_passed(check_source(tmp_path, MOVES_FILES_TO_THE_TEMPORARY_DIRECTORY, Check("kill", "take")))


@pytest.mark.slow
@pytest.mark.parametrize("form", [list, standalone], ids=["printed", "standalone"])
def test_the_reproducer_leaves_half_of_the_change(form, tmp_path, tmp_path_factory):
    result = first_result(write_check_file(tmp_path, INBOX + TAKE_IN_TWO_TRANSACTIONS), "kill")
    assert len(result.reproducer) < len(standalone(result.reproducer)) - 10

    directory = tmp_path_factory.mktemp("kill") / "run"
    directory.mkdir()
    run_program(directory, form(result.reproducer))
    (database,) = directory.parent.rglob("mine.db")
    with contextlib.closing(sqlite3.connect(database)) as connection:
        assert ("a", 0) in connection.execute("SELECT * FROM inbox").fetchall()


@pytest.mark.slow
@pytest.mark.parametrize("failure", ["raise LookupError('two studies')", "sys.exit(3)"])
def test_a_reproducer_expects_the_failure_of_an_open_within_a_later_call(failure, tmp_path):
    result = check_source(tmp_path, FAILS_IN_A_LATER_OPEN.format(failure=failure), Check("kill", "open", seed=1))
    assert result.status is Status.FAILED
    assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail
