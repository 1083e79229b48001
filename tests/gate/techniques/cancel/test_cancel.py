"""``cancel`` cancels the task of a call at each of its waits."""

import pytest

from fencepost.gate.runner import Check, Status
from fencepost.gate.techniques.cancel.cancellation import SWALLOWED
from tests.gate.techniques.support import assert_passed, check_source, run_reproducer
from tests.gate.techniques.transfers import ACCOUNTS, READ_THEN_WRITE, ROLLBACK, TRANSFER, move

pytestmark = pytest.mark.integration

CANCEL = Check("cancel", "short", seed=1)

START_ENDLESS_TASK = "con.task = asyncio.ensure_future(asyncio.Event().wait())"
START_ENDLESS_THREAD = "threading.Thread(target=threading.Event().wait, daemon=True).start()"
START_BRIEF_TASK = "con.task = asyncio.ensure_future(asyncio.sleep(0.1))"

ABANDONS_A_TASK = """
import gc

def abandon_a_task():
    asyncio.ensure_future(asyncio.Event().wait())
    asyncio.get_running_loop().call_later(0.2, gc.collect)
"""

MOVE_THAT_SWALLOWS_ITS_CANCELLATION = """
import contextlib

async def move(con):
    with contextlib.suppress(asyncio.CancelledError):
        await asyncio.sleep(0)
    return read_then_write(con.con)
"""

ROLLBACK_WITH_ANYIO = """
import anyio

async def roll_back(con):
    await anyio.sleep(0)
    await con.do("ROLLBACK")
"""

BALANCES = """
async def balances(con):
    return await con.do("SELECT v FROM a ORDER BY id")
"""

CONNECTION_POOL = """
import psycopg

class Pool:
    def __init__(self, url):
        self.url = url
        self.free = []
        self.used = []  # keeps a lost connection from being collected

async def _execute(pool, text):
    con = pool.free.pop() if pool.free else await psycopg.AsyncConnection.connect(pool.url, autocommit=True)
    pool.used.append(con)
    try:
        cursor = await con.execute(text)
        rows = await cursor.fetchall() if cursor.description else None
    except {caught}:
        await con.close()
        raise
    pool.free.append(con)
    return rows

async def open(url):
    pool = Pool(url)
    await _execute(pool, "CREATE TABLE IF NOT EXISTS a (v int)")
    return pool

async def close(pool):
    for con in pool.free:
        await con.close()

async def add(pool, v: int):
    await _execute(pool, f"INSERT INTO a VALUES ({{v}})")

async def rows(pool):
    return await _execute(pool, "SELECT v FROM a ORDER BY v")
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("broken_move", "symptom"),
    [
        pytest.param(move(caught="Exception"), "database is locked", id="no rollback"),
        pytest.param(
            move(cleanup='await asyncio.sleep(0); await con.do("ROLLBACK")'),
            "database is locked",
            id="no rollback if cancelled twice",
        ),
        pytest.param(move(cleanup=f"{ROLLBACK}; {START_ENDLESS_TASK}"), "<Task pending", id="task"),
        pytest.param(move(cleanup=f"{ROLLBACK}; {START_ENDLESS_THREAD}"), "(wait)", id="thread"),
    ],
)
def test_what_a_cancelled_task_leaves_behind_is_found(broken_move, symptom, tmp_path):
    result = check_source(tmp_path, TRANSFER + broken_move, CANCEL)
    assert result.status is Status.FAILED
    assert any(line.strip().startswith("await cancelled(call_move, ") for line in result.reproducer)

    process = run_reproducer(tmp_path, result)
    assert symptom in process.stdout + process.stderr


@pytest.mark.slow
def test_a_task_that_ends_by_itself_is_no_leak(tmp_path):
    assert_passed(check_source(tmp_path, TRANSFER + move(cleanup=f"{ROLLBACK}; {START_BRIEF_TASK}"), CANCEL))


def test_a_task_that_every_call_leaves_is_not_blamed_on_the_cancellation(tmp_path):
    assert_passed(check_source(tmp_path, TRANSFER + move(prologue=START_ENDLESS_TASK), CANCEL))


@pytest.mark.slow
def test_a_task_that_the_garbage_collector_could_take_is_a_leak(tmp_path):
    result = check_source(tmp_path, TRANSFER + ABANDONS_A_TASK + move(cleanup=f"{ROLLBACK}; abandon_a_task()"), CANCEL)
    assert result.message == "move() leaks a task if its task is cancelled"


@pytest.mark.slow
def test_a_session_that_is_left_on_the_server_is_a_leak(tmp_path):
    result = check_source(tmp_path, CONNECTION_POOL.format(caught="Exception"), CANCEL)
    assert result.message == "add() leaks a server session if its task is cancelled"


@pytest.mark.slow
def test_a_pool_that_closes_the_connection_of_a_cancelled_task_passes(tmp_path):
    assert_passed(check_source(tmp_path, CONNECTION_POOL.format(caught="BaseException"), CANCEL))


def test_a_swallowed_cancellation_is_counted(tmp_path):
    result = check_source(tmp_path, TRANSFER + READ_THEN_WRITE + MOVE_THAT_SWALLOWS_ITS_CANCELLATION, CANCEL)
    assert_passed(result)
    assert result.stats[SWALLOWED] >= 2


@pytest.mark.slow
def test_a_cancellation_that_propagates_is_not_counted_as_swallowed(tmp_path):
    assert check_source(tmp_path, TRANSFER + move(), CANCEL).stats[SWALLOWED] == 0


@pytest.mark.slow
def test_with_anyio_an_unshielded_cleanup_is_cancelled_too(tmp_path):
    result = check_source(tmp_path, TRANSFER + ROLLBACK_WITH_ANYIO + move(cleanup="await roll_back(con)"), CANCEL)
    assert "database is locked" in run_reproducer(tmp_path, result).stderr


def test_with_anyio_a_shielded_cleanup_passes(tmp_path):
    shielded = move(cleanup="with anyio.CancelScope(shield=True): await roll_back(con)")
    assert_passed(check_source(tmp_path, TRANSFER + ROLLBACK_WITH_ANYIO + shielded, CANCEL))


@pytest.mark.slow
@pytest.mark.parametrize(("caught", "status"), [("BaseException", Status.PASSED), ("Exception", Status.FAILED)])
def test_no_model_is_needed(caught, status, tmp_path):
    assert check_source(tmp_path, ACCOUNTS + BALANCES + move(caught=caught), CANCEL).status is status
