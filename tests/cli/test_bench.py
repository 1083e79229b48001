"""``fencepost bench``."""

import re

import pytest

from tests.cli.helpers import INBOX, fencepost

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
    row = re.search(r"^take +\d+ x +(\d+) +(\d+) \((\d+\.\d+)\)$", process.stdout, re.MULTILINE)
    assert row
    fast_us, slow_us, ratio = map(float, row.groups())
    assert slow_us > 10_000
    assert ratio == pytest.approx(slow_us / fast_us, rel=0.1)


@pytest.mark.parametrize(("promise", "synchronous", "status_without_option"), [("atomic", 3, 2), ("durable", 0, 0)])
def test_durable_pins_the_pragmas_unless_the_file_promises_durability(
    tmp_path, promise, synchronous, status_without_option
):
    source = inbox_with(
        'con.execute("PRAGMA synchronous = OFF")',
        f'assert con.execute("PRAGMA synchronous").fetchone() == ({synchronous},)',
    )
    (tmp_path / "mine.py").write_text(f"{source}\nPOWER_CUT = {promise!r}\n")
    process = bench(tmp_path, INBOX, "mine.py", "--durable")
    assert process.returncode == 0
    assert re.search(r"^sets synchronous +- +OFF$", process.stdout, re.MULTILINE)
    assert bench(tmp_path, "mine.py").returncode == status_without_option


def test_a_file_that_violates_its_model_is_not_measured(tmp_path):
    (tmp_path / "wrong.py").write_text(INBOX.read_text().replace("return row is not None", "return 7"))
    process = bench(tmp_path, "wrong.py")
    assert process.returncode == 2
    message = r"fencepost: wrong: take\(.*\) returns 7; `fencepost gate` says more about that\n"
    assert re.fullmatch(message, process.stdout)
