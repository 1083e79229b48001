"""The techniques work on check files with coroutines, and report the mistakes that are typical of these."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Check, Status
from tests.check_files import write_check_file
from tests.gate.techniques.inboxes import INBOX
from tests.gate.techniques.support import assert_passed, assert_technique_passes, check_source
from tests.gate.techniques.transfers import TRANSFER, move

TAKE_IN_ITS_OWN_EVENT_LOOP = """
import asyncio

plain_take = take

async def async_take(con, name, quantity):
    return plain_take(con, name, quantity)

def take(con, name, quantity):
    return asyncio.run(async_take(con, name, quantity))
"""

OPEN_WITHOUT_AWAIT = """
async def open(path):
    return Con(path).do("")
"""

MOVE_WITHOUT_AWAIT = """
async def move(con):
    return con.do("SELECT 1")
"""

MOVE_WITHOUT_ASYNC = """
def move(con):
    asyncio.get_running_loop()
"""

OPEN_THAT_WORKS_ONLY_ONCE = """
async def open(path):
    con = Con(path)
    await con.do("CREATE TABLE a (id INTEGER PRIMARY KEY, v)")
    await con.do("INSERT OR IGNORE INTO a VALUES (1, 5), (2, 5)")
    return con
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("technique", "part"),
    [("cancel", "short"), ("interleave", "short"), ("blocked", "short"), ("kill", "short"), ("crowd", "1")],
)
def test_a_correct_target_passes(technique, part, tmp_path):
    result = check_source(tmp_path, TRANSFER + move(), Check(technique, part, seed=1))
    assert_passed(result)
    assert result.stats.tried_anything


@pytest.mark.slow
@pytest.mark.parametrize("technique", ["interleave", "interrupt", "kill"])
def test_a_plain_function_may_run_an_event_loop_of_its_own(technique, tmp_path):
    assert_technique_passes(write_check_file(tmp_path, INBOX + TAKE_IN_ITS_OWN_EVENT_LOOP), technique)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mistake", "explanation"),
    [
        pytest.param(OPEN_WITHOUT_AWAIT, "open() returns an awaitable", id="open without await"),
        pytest.param("FORKS = True\n", "FORKS cannot be used with an async open()", id="FORKS"),
        pytest.param(MOVE_WITHOUT_AWAIT, "move() returns an awaitable", id="call without await"),
        pytest.param(MOVE_WITHOUT_ASYNC, "event loop", id="call without async"),
    ],
)
def test_a_mistake_in_the_check_file_is_explained(mistake, explanation, tmp_path):
    try:
        message = check_source(tmp_path, TRANSFER + move() + mistake, Check("kill", "short", seed=1)).message
    except ConfigError as error:  # some are noticed before the first check
        message = str(error)
    assert explanation in message


@pytest.mark.slow
def test_an_open_that_fails_on_an_existing_storage_is_a_violation(tmp_path):
    result = check_source(tmp_path, TRANSFER + OPEN_THAT_WORKS_ONLY_ONCE + move(), Check("cancel", "short", seed=1))
    assert result.status is Status.FAILED
    assert result.finding.diagnostic.notes[0] == "open() raised OperationalError: table a already exists"
