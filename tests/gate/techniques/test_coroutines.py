"""The mistakes that are typical of check files with coroutines are explained."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Check
from tests.corpus import source_of
from tests.gate.techniques.support import check_source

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
        message = check_source(tmp_path, source_of("calls/transfer") + mistake, Check("kill", "short", seed=1)).message
    except ConfigError as error:  # some are noticed before the first check
        message = str(error)
    assert explanation in message
