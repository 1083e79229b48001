"""``fencepost bench``."""

import re

import pytest

from fencepost.cli.measurement import TURN_S
from tests.check_files import REDIS_LIST
from tests.cli.errors import error_message
from tests.cli.helpers import INBOX, fencepost

pytestmark = pytest.mark.slow

START_OF_TAKE = "    row ="


def bench(directory, *arguments):
    return fencepost(directory, "bench", *arguments, "--seconds", 0.5)


def inbox_with(*statements):
    """Return the source of an inbox that executes these statements at the start of ``take``."""
    lines = [f"    {statement}\n" for statement in statements]
    return INBOX.read_text().replace(START_OF_TAKE, "".join(lines) + START_OF_TAKE)


def test_each_operation_is_compared_with_the_first_file(tmp_path):
    (tmp_path / "slow.py").write_text(inbox_with("__import__('time').sleep(0.01)"))
    process = bench(tmp_path, INBOX, "slow.py")
    assert (process.returncode, process.stderr) == (0, "")
    row = re.search(r"^take \(n=[\d,]+\) +(\d+) +(\d+) \((\d+\.\d+)\)$", process.stdout, re.MULTILINE)
    assert row
    fast_us, slow_us, ratio = map(float, row.groups())
    assert slow_us > 10_000
    assert ratio == pytest.approx(slow_us / fast_us, rel=0.1)


@pytest.mark.parametrize(("guarantee", "synchronous", "status_without_option"), [("atomic", 3, 2), ("durable", 0, 0)])
def test_durable_pins_the_pragmas_unless_the_file_guarantees_durability(
    tmp_path, guarantee, synchronous, status_without_option
):
    source = inbox_with(
        'con.execute("PRAGMA synchronous = OFF")',
        f'assert con.execute("PRAGMA synchronous").fetchone() == ({synchronous},)',
    )
    (tmp_path / "mine.py").write_text(f"{source}\nPOWER_CUT = {guarantee!r}\n")
    process = bench(tmp_path, INBOX, "mine.py", "--durable")
    assert process.returncode == 0
    assert re.search(r"^requested synchronous +- +OFF$", process.stdout, re.MULTILINE)
    assert bench(tmp_path, "mine.py").returncode == status_without_option


def test_a_file_that_violates_its_model_is_not_measured(tmp_path):
    (tmp_path / "wrong.py").write_text(INBOX.read_text().replace("return row is not None", "return 7"))
    process = bench(tmp_path, "wrong.py")
    problem = r"cannot benchmark wrong: the result of take\(.*\) is wrong \(7\)"
    assert re.fullmatch(f"{problem}; run `fencepost gate` on the file for details", error_message(process))


def test_a_file_that_takes_longer_to_import_than_a_turn_is_measured(tmp_path):
    (tmp_path / "slow.py").write_text(f"{INBOX.read_text()}\n__import__('time').sleep({TURN_S})\n")
    assert re.search(r"^take \(n=", bench(tmp_path, "slow.py").stdout, re.MULTILINE)


def test_a_file_on_a_server_is_measured_with_a_warning_that_the_server_is_temporary(tmp_path):
    (tmp_path / "mine.py").write_text(REDIS_LIST)
    process = bench(tmp_path, "mine.py")
    assert re.search(r"^put \(n=", process.stdout, re.MULTILINE)
    assert process.stderr == (
        "warning: mine.py runs on a temporary Redis server that never syncs to disk;"
        " for realistic timings, set 'database' in [tool.fencepost]\n"
    )


@pytest.mark.parametrize(
    ("statement", "options", "message"),
    [
        ("pass", ["--folder", "missing"], "--folder: no such directory: missing"),
        ("__import__('os')._exit(0)", [], "mine.py: the process exited unexpectedly during the benchmark"),
    ],
)
def test_a_benchmark_that_cannot_run_is_explained(tmp_path, statement, options, message):
    (tmp_path / "mine.py").write_text(inbox_with(statement))
    assert error_message(bench(tmp_path, "mine.py", *options)) == message


def test_an_async_function_is_rejected(tmp_path):
    (tmp_path / "mine.py").write_text(INBOX.read_text().replace("def take(con", "async def take(con"))
    message = error_message(bench(tmp_path, "mine.py"))
    assert re.fullmatch(r"mine\.py:\d+: take\(\) is async, which `fencepost bench` does not support", message)
