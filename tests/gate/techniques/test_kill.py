"""``kill`` kills a real process at each failpoint of a call."""

import contextlib
import sqlite3

import pytest

from fencepost.gate.exercises.worker_model import QUEUE
from fencepost.gate.reproducer.standalone import standalone
from fencepost.gate.runner import Check, Runner, Status
from tests.check_files import run_check
from tests.corpus import CORPUS
from tests.gate.techniques.support import (
    INBOX,
    ROOT,
    assert_passed,
    check_source,
    replace_once,
    run_program,
    write_worker_solution,
)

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


@pytest.mark.slow
@pytest.mark.parametrize(
    ("statement", "status", "message"),
    [("os._exit(0)", Status.FAILED, "take() exits the process"), ("typo", Status.ERROR, "NameError")],
)
def test_what_goes_wrong_only_in_the_new_process_is_reported(statement, status, message, tmp_path):
    source = INBOX + MISBEHAVES_IN_A_NEW_PROCESS.format(statement=statement)
    result = check_source(tmp_path, source, Check("kill", "take"))
    assert result.status is status
    assert message in result.message


def test_the_temporary_file_of_a_killed_process_is_gone_in_the_next_trial(tmp_path):
    assert_passed(check_source(tmp_path, MOVES_FILES_TO_THE_TEMPORARY_DIRECTORY, Check("kill", "take")))


@pytest.mark.slow
def test_the_reproducer_leaves_half_of_the_change(tmp_path_factory):
    result = run_check(CORPUS / "calls/inbox_two_transactions.py", Check("kill", "short"))
    assert len(result.reproducer) < len(standalone(result.reproducer)) - 10

    for program in (result.reproducer, standalone(result.reproducer)):
        directory = tmp_path_factory.mktemp("kill") / "run"
        directory.mkdir()
        run_program(directory, program, PYTHONPATH=str(ROOT))
        (database,) = directory.parent.rglob("*.db")
        with contextlib.closing(sqlite3.connect(database)) as connection:
            assert ("a", 0) in connection.execute("SELECT * FROM inbox").fetchall()
