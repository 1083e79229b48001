"""``interleave`` lets rivals run in the middle of a call: on a second handle, or in a second task."""

from fencepost.diagnosis.diagnose import SHARED_HANDLE_NOTE
from fencepost.runner import Check, Runner, Status
from fencepost.stats import SCENARIOS, TOTAL
from tests.check_files import write_check_file
from tests.techniques.inboxes import INBOX, open_that_executes
from tests.techniques.support import (
    ROOT,
    assert_passed,
    check_source,
    first_failure,
    run_reproducer,
    write_worker_solution,
)
from tests.techniques.transfers import READ_THEN_WRITE, TRANSFER, move

SHORT = Check("interleave", "short", seed=1)

TAKE_UNDER_A_HOMEMADE_LOCK = """
def take(con, name, quantity):
    if con.execute("SELECT 1 FROM held").fetchone():
        raise sqlite3.OperationalError("the inbox is locked")
    con.execute("INSERT INTO held VALUES (1)")
    count, = con.execute("SELECT count(*) FROM inbox WHERE id = ?", (name,)).fetchone()
    con.execute("INSERT OR IGNORE INTO inbox VALUES (?, ?)", (name, quantity))
    con.execute("DELETE FROM held")
    if count and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    return not count
"""

CLAIM_THAT_CREATES_AN_INDEX = """
plain_claim = claim

def claim(con, *arguments, **named):
    if not con.execute("SELECT 1 FROM sqlite_master WHERE name = 'by_deadline'").fetchall():
        con.execute("CREATE INDEX by_deadline ON jobs (deadline)")
    return plain_claim(con, *arguments, **named)
"""

TIMES_OUT_AFTER_100_CALLS = """
import itertools
from fencepost.errors import DeadlineExceeded

plain_take = take
calls = itertools.count()

def take(con, name, quantity):
    if next(calls) == 100:
        raise DeadlineExceeded
    return plain_take(con, name, quantity)
"""

MOVE_IN_A_THREAD = """
async def move(con):
    return await asyncio.to_thread(read_then_write, con.con)
"""


def test_a_race_that_needs_both_calls_half_done_is_found(tmp_path):
    source = INBOX + open_that_executes("CREATE TABLE IF NOT EXISTS held (by)") + TAKE_UNDER_A_HOMEMADE_LOCK
    failure = first_failure(write_check_file(tmp_path, source), "interleave")
    assert any(line.strip().startswith("both_halfway(process_a, ") for line in failure.reproducer)

    process = run_reproducer(tmp_path, failure)
    assert sorted(process.stdout.splitlines()[1:]) == ["A: take() returned True", "B: take() returned True"], (
        "both calls take the same delivery for a new one"
    )
    assert not process.stderr


def test_an_index_that_the_first_call_creates_is_missing_in_each_trial(tmp_path):
    source = (ROOT / "worker.py").read_text() + CLAIM_THAT_CREATES_AN_INDEX
    with Runner(write_worker_solution(tmp_path, source)) as runner:
        for seed in (1, 2, 3):
            assert runner.run(Check("interleave", "claim", seed)).status is Status.FAILED


def test_each_scenario_has_had_a_turn_when_the_time_runs_out(tmp_path):
    result = check_source(tmp_path, INBOX + TIMES_OUT_AFTER_100_CALLS, Check("interleave", "take"))
    assert result.status is Status.TIMED_OUT
    assert result.stats[SCENARIOS] == result.stats[TOTAL]


def test_the_statements_that_a_coroutine_runs_in_a_thread_are_failpoints(tmp_path):
    result = check_source(tmp_path, TRANSFER + READ_THEN_WRITE + MOVE_IN_A_THREAD, SHORT)
    assert result.status is Status.FAILED

    process = run_reproducer(tmp_path, result)
    assert process.stdout.splitlines()[1:] == ["B: move() returned 4", "A: move() returned 4"]
    assert not process.stderr


def test_a_handle_that_does_not_keep_its_tasks_apart_is_found(tmp_path):
    result = check_source(tmp_path, TRANSFER + move(lock="asyncio.Lock()"), SHORT)
    assert SHARED_HANDLE_NOTE in result.finding.diagnostic.notes
    assert "cannot start a transaction within a transaction" in run_reproducer(tmp_path, result).stdout


def test_a_handle_may_be_declared_to_be_for_one_task(tmp_path):
    assert_passed(check_source(tmp_path, TRANSFER + move(lock="asyncio.Lock()") + "SHARED = False\n", SHORT))
