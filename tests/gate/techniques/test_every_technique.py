"""Each technique finds the bug that is planted for it, and nothing in a correct target."""

import re

import pytest

from fencepost.gate.reproducer.standalone import standalone
from fencepost.gate.runner import Runner, Status
from tests.check_files import write_check_file
from tests.gate.techniques.inboxes import (
    INBOX,
    INBOX_FILE,
    TAKE_IN_TWO_TRANSACTIONS,
    TAKE_WITHOUT_ROLLBACK_ON_INTERRUPT,
    open_that_executes,
)
from tests.gate.techniques.support import needs_strace, run_technique

pytestmark = pytest.mark.integration

ALWAYS_NEW = """
def take(con, name, quantity):
    con.execute("INSERT OR IGNORE INTO inbox VALUES (?, ?)", (name, quantity))
    return True
"""

IGNORES_A_FAILED_COMMIT = """
import contextlib

def take(con, name, quantity):
    con.execute("BEGIN IMMEDIATE")
    try:
        row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
        if row is None:
            con.execute("INSERT INTO inbox VALUES (?, 0)", (name,))
            con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
        elif row != (quantity,):
            raise ValueError
    except BaseException:
        con.execute("ROLLBACK")
        raise
    with contextlib.suppress(sqlite3.Error):
        con.execute("COMMIT")
    return row is None
"""

CHECKS_THEN_ACTS = """
def take(con, name, quantity):
    row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
    if row == (quantity,):
        return False
    if row:
        raise ValueError
    con.execute("INSERT OR REPLACE INTO inbox VALUES (?, ?)", (name, quantity))
    return True
"""

IGNORES_DISK_ERRORS = """
def take(con, name, quantity):
    try:
        insert = "INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1"
        row = con.execute(insert, (name, quantity)).fetchone()
    except sqlite3.OperationalError as error:
        if "locked" in str(error):
            raise
        return True
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    return row is not None
"""

BUGS = {
    "blocked": IGNORES_A_FAILED_COMMIT,
    "crowd": CHECKS_THEN_ACTS,
    "interleave": CHECKS_THEN_ACTS,
    "interrupt": TAKE_WITHOUT_ROLLBACK_ON_INTERRUPT,
    "kill": TAKE_IN_TWO_TRANSACTIONS,
    "power_cut": open_that_executes("PRAGMA synchronous = OFF"),
    "programs": open_that_executes("PRAGMA locking_mode = EXCLUSIVE"),
    "replay": ALWAYS_NEW,
    "syscalls": IGNORES_DISK_ERRORS,
}
TECHNIQUES = [pytest.param(name, marks=needs_strace if name in ("power_cut", "syscalls") else ()) for name in BUGS]


@pytest.fixture(scope="module")
def correct_inbox():
    with Runner(INBOX_FILE) as runner:
        yield runner


def test_every_technique_that_applies_to_the_inbox_has_a_planted_bug(correct_inbox):
    assert {check.technique for check in correct_inbox.checks} == {*BUGS, "clock"}  # the inbox reads no clock


@pytest.mark.parametrize("technique", TECHNIQUES)
def test_a_technique_finds_its_bug(technique, tmp_path):
    results = list(run_technique(write_check_file(tmp_path, INBOX + BUGS[technique]), technique))
    failures = [result for result in results if result.status is Status.FAILED]
    assert failures
    assert not re.search(r'(from|import) fencepost|(?<!")\bfencepost\.', "\n".join(standalone(failures[0].reproducer)))


@pytest.mark.parametrize("technique", TECHNIQUES)
def test_a_technique_finds_nothing_in_a_correct_target(technique, correct_inbox):
    results = [correct_inbox.run(check) for check in correct_inbox.checks if check.technique == technique]
    assert all(result.status.found_nothing for result in results), results
    assert any(result.stats.tried_anything for result in results)
