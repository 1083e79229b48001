"""A call may wait out the lock of a killed process, but never that of a call which Fencepost has merely paused."""

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner
from tests.check_files import write_check_file
from tests.gate.techniques.support import assert_passed, check_source

COUNTER = """
import asyncio, os, time
from pathlib import Path
from time import perf_counter, sleep

def _try_lock(path):
    try:
        os.mkdir(f"{path}.lock")
    except FileExistsError:
        return False
    return True

def _increment(path):
    number = read(path) + 1
    Path(f"{path}.new").write_text(str(number))
    os.replace(f"{path}.new", path)
    os.rmdir(f"{path}.lock")
    return number

def open(path):
    return path

def read(path):
    return int(Path(path).read_text()) if os.path.exists(path) else 0
"""

BY_PERF_COUNTER = """
def add(path):
    since = perf_counter()
    while not _try_lock(path) and perf_counter() - since < 600:
        sleep(0.01)
    return _increment(path)
"""

BY_LOOP_TIME = """
async def add(path):
    loop = asyncio.get_running_loop()
    since = loop.time()
    async with asyncio.timeout_at(since + 3600):
        while not _try_lock(path) and loop.time() - since < 600:
            await asyncio.sleep(5)
    return _increment(path)
"""

IN_OPEN = """
def open(path):
    if not _try_lock(f"{path}.setup"):
        while time.time() - os.stat(f"{path}.setup.lock").st_mtime < 600:
            sleep(5)
    Path(f"{path}.version").write_text("1")
    os.rmdir(f"{path}.setup.lock")
    return path
"""

IMPATIENT = """
THREADS = True

def add(path):
    since = time.time()
    while not _try_lock(path) and time.time() - since < 3:
        sleep(5)
    return _increment(path)
"""

FOREVER = """
def add(path):
    while not _try_lock(path):
        sleep(1)
    return _increment(path)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "source", [BY_PERF_COUNTER, BY_LOOP_TIME, BY_PERF_COUNTER + IN_OPEN], ids=["perf_counter", "loop time", "open"]
)
def test_the_lock_of_a_killed_process_is_waited_out(tmp_path, source):
    assert_passed(check_source(tmp_path, COUNTER + source, Check("kill", "add", effort=0.1)))


@pytest.mark.integration
def test_the_lock_of_a_paused_call_is_not_broken(tmp_path):
    with Runner(write_check_file(tmp_path, COUNTER + IMPATIENT)) as runner:
        assert_passed(runner.run(Check("interleave", "add", effort=0.05)))
        assert_passed(runner.run(Check("threads", "add", effort=0.05)))


@pytest.mark.slow
def test_a_lock_that_never_expires_is_named_without_waiting_for_the_time_limit(tmp_path):
    result = check_source(tmp_path, COUNTER + FOREVER, Check("kill", "add", effort=0.1, patience_s=3600))
    assert result.finding.diagnostic.kind is Kind.LOCK_NOT_RELEASED
    assert "add() keeps waiting for the lock file data.lock" in result.finding.diagnostic.notes
    assert result.finding.reproduction is Reproduction.CONFIRMED
