"""``import fencepost`` and ``fencepost.checks`` in the user's own test suite."""

import sys

import pytest

import fencepost
from fencepost.base.errors import ConfigError
from tests.check_files import RACY
from tests.cli.helpers import BROKEN_INBOX_SOURCE, INBOX, run
from tests.storage.guard.support import listener

ASSERT_NOTHING_IS_PATCHED = f"""
import sqlite3, sys, time
con = sqlite3.connect(":memory:")
before = sqlite3.connect, sqlite3.Connection, time.sleep, time.time
import fencepost
assert fencepost.checks({str(INBOX)!r}, effort=0.1).pytestmark
assert isinstance(con, sqlite3.Connection)
assert before == (sqlite3.connect, sqlite3.Connection, time.sleep, time.time)
assert not {{"psycopg", "time_machine"}} & sys.modules.keys()
"""


@pytest.mark.slow
def test_each_check_becomes_a_test(tmp_path):
    (tmp_path / "inbox.py").write_text(BROKEN_INBOX_SOURCE)
    (tmp_path / "test_mine.py").write_text('import fencepost\ntest_inbox = fencepost.checks("inbox.py", seed=1)\n')
    options = ["-p", "no:cacheprovider", "-k", "replay or blocked"]
    process = run(tmp_path, sys.executable, "-m", "pytest", *options, tmp_path)
    assert process.returncode == 1
    assert "FAILED test_mine.py::test_inbox[replay-2-of-12]" in process.stdout
    assert "\nerror[wrong-result]: " in process.stdout
    assert "\n  reproduce: fencepost gate 'inbox.py::replay[2-of-12]' --seed 1\n" in process.stdout
    assert "import sqlite3" not in process.stdout


@pytest.mark.slow
def test_v_adds_the_reproducer(tmp_path):
    (tmp_path / "inbox.py").write_text(BROKEN_INBOX_SOURCE)
    (tmp_path / "test_mine.py").write_text('import fencepost\ntest_inbox = fencepost.checks("inbox.py", seed=1)\n')
    process = run(tmp_path, sys.executable, "-m", "pytest", "-v", "test_mine.py::test_inbox[replay-2-of-12]")
    assert "\n    import sqlite3\n" in process.stdout


@pytest.mark.slow
def test_a_warning_is_shown_without_failing_the_test(tmp_path):
    (tmp_path / "mine.py").write_text(RACY)
    (tmp_path / "mine.answers.txt").write_text("other results\n")
    (tmp_path / "test_mine.py").write_text('import fencepost\ntest_mine = fencepost.checks("mine.py")\n')
    process = run(tmp_path, sys.executable, "-m", "pytest", "-W", "error", "-k", "answers")
    assert process.returncode == 0
    assert "UserWarning: warning[" in process.stdout


@pytest.mark.slow
def test_a_gap_fails_one_test(tmp_path):
    (tmp_path / "mine.py").write_text(RACY + "POWERCUT = 'durable'")
    (tmp_path / "test_mine.py").write_text('import fencepost\ntest_mine = fencepost.checks("mine.py", effort=0.1)\n')
    process = run(tmp_path, sys.executable, "-m", "pytest", "-k", "answers or kill-add")
    assert "not checked: mine.py:12: unknown option POWERCUT" in process.stdout
    assert "1 failed, 1 passed" in process.stdout


@pytest.mark.slow
def test_the_network_is_blocked_except_for_allowed_hosts(tmp_path):
    with listener() as (allowed, _), listener() as (other, _):
        connect = f"for port in {allowed}, {other}: socket.create_connection(('127.0.0.1', port)).close()"
        (tmp_path / "mine.py").write_text(f"import socket\n{connect}\n{RACY}")
        with pytest.raises(ConfigError, match=f"stops code that connects to 127.0.0.1:{other};"):
            fencepost.checks(tmp_path / "mine.py", allow_hosts=[f"127.0.0.1:{allowed}"], block_network=True)


@pytest.mark.slow
def test_nothing_is_patched_in_the_calling_process(tmp_path):
    (tmp_path / "caller.py").write_text(ASSERT_NOTHING_IS_PATCHED)
    process = run(tmp_path, sys.executable, tmp_path / "caller.py")
    assert (process.returncode, process.stderr) == (0, "")


def test_importing_a_misspelled_name_is_an_error():
    with pytest.raises(ImportError):
        from fencepost import LeaseQeue  # noqa: F401, PLC0415
