"""``blocked`` holds a lock on another connection during a call."""

from tests.check_files import write_check_file
from tests.techniques.inboxes import INBOX, open_that_executes
from tests.techniques.support import assert_technique_passes, first_result

IGNORES_A_LOCK_AT_ITS_SECOND_WRITE = """
import contextlib

def take(con, name, quantity):
    row = con.execute("INSERT INTO inbox VALUES (?, 0) ON CONFLICT DO NOTHING RETURNING 1", (name,)).fetchone()
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    with contextlib.suppress(sqlite3.OperationalError):
        con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
    return row is not None
"""


def test_a_write_lock_is_taken_in_the_middle_of_a_call(tmp_path):
    result = first_result(write_check_file(tmp_path, INBOX + IGNORES_A_LOCK_AT_ITS_SECOND_WRITE), "blocked")
    assert result.message == "afterwards taken[0][1] is 0, must be 1"
    assert "while_written(call, 3)" in result.reproducer


def test_a_target_that_sets_a_long_lock_timeout_does_not_hang(tmp_path):
    check_file = write_check_file(tmp_path, INBOX + open_that_executes("PRAGMA busy_timeout = 60000"))
    assert_technique_passes(check_file, "blocked")
