"""How ``@guarantee`` is loaded, reported, waived and accepted, and what it does to the other findings."""

import json
import subprocess
import sys

import pytest

from fencepost import guarantee
from fencepost.base.errors import ConfigError
from fencepost.gate.results import Check, Reproduction, Status
from fencepost.gate.runner import Runner
from tests.check_files import COUNTERS, run_check, write_check_file
from tests.corpus.libraries import featured
from tests.gate.queues.support import CANCEL, QUICK, check_file

pytestmark = pytest.mark.slow

IMPORT = "from fencepost import guarantee\n"
RACY = f"{IMPORT}{COUNTERS}def add(con, key='a'): _add(con, key)\n"
UPSERT = "INSERT INTO t VALUES (?, 1) ON CONFLICT DO UPDATE SET n = n + 1"
ATOMIC = f"{IMPORT}{COUNTERS}def add(con, key='a'): con.execute({UPSERT!r}, (key,))\n"
WEAK = "@guarantee(total)\ndef not_negative(past, call): return call.result >= 0\n"
EXACT = """
@guarantee(total)
def counts(past, call):
    "Each add counts."
    return call.result == len(past.of(add))
"""
WRONG = "@guarantee(total)\ndef stays_small(past, call): return call.result < 2\n"

HELD_IN_THE_HANDLE = """
import fcntl
from builtins import open as open_file
def open(path): return open_file(path, "a")
def acquire(file):
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
def release(file): fcntl.flock(file, fcntl.LOCK_UN)

@guarantee(acquire)
def not_reentrant(past, call):
    last = [each for each in past if each.handle == call.handle][-1:]
    return not (call.result and last and last[0].result)
"""


def gate(path, *options):
    command = [
        sys.executable,
        "-m",
        "fencepost",
        "gate",
        path.name,
        "-n",
        "0",
        "--seed",
        "1",
        "--effort",
        "0.1",
        *options,
    ]
    done = subprocess.run(command, cwd=path.parent, capture_output=True, text=True, check=False)  # noqa: S603 - our own
    return done.returncode, done.stdout + done.stderr


def test_a_bare_decorator_is_refused():
    with pytest.raises(TypeError, match="takes the functions whose calls it judges"):
        guarantee(lambda past, call: (past, call))


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("@guarantee(total)\ndef odd(call): pass", r"odd\(\) must be a plain function of \(past, call\)"),
        ("@guarantee(open)\ndef odd(past, call): pass", r"judges open\(\), but the operations are total\(\) and add"),
        ("@guarantee(len)\ndef odd(past, call): pass", r"judges len\(\), which is no function of this check file"),
        (f"{WEAK}from fencepost import LeaseQueue\nMODEL = LeaseQueue()", "MODEL already says what each call returns"),
    ],
)
def test_a_guarantee_that_cannot_be_checked_is_refused(source, message, tmp_path):
    with pytest.raises(ConfigError, match=message), Runner(write_check_file(tmp_path, ATOMIC + source)):
        pass


def test_a_guarantee_that_raises_is_an_error_with_its_calls(tmp_path):
    path = write_check_file(tmp_path, f"{ATOMIC}@guarantee(total)\ndef odd(past, call): return call.user")
    result = run_check(path, Check("guarantees", "odd"))
    assert result.status is Status.ERROR
    assert "the guarantee odd() raises AttributeError: a call of total() has no argument 'user'" in result.message
    assert result.reproducer[-1].startswith("total()  # at 0.0 s, returns ")


def test_the_table_has_a_row_for_each_guarantee(tmp_path):
    never = "@guarantee(total)\ndef never(past, call): pass\n"
    path = write_check_file(tmp_path, f"{ATOMIC}{EXACT}{WRONG}{never}UNCHECKED = ['stays_small']")
    status, output = gate(path, "-k", "guarantees or kill")
    (table,) = json.loads((tmp_path / "fencepost-results" / "verdict.json").read_text())["queues"]
    assert table["guarantees"] == {"counts": "kept", "stays_small": "waived", "never": "not tried"}
    assert table["evidence"]["counts"]["sequence"] > 0 < table["evidence"]["counts"]["kill"]
    assert (status, "never was not tried, since no call has made it return True" in output) == (2, True)


def test_an_accepted_breach_hides_no_race(tmp_path):
    path = write_check_file(tmp_path, ATOMIC + WRONG)
    assert gate(path, "-k", "guarantees or interleave")[0] == 1
    gate(path, "-k", "guarantees or interleave", "--accept")
    assert gate(path, "-k", "guarantees or interleave")[0] == 0
    write_check_file(tmp_path, RACY + WRONG)
    assert gate(path, "-k", "guarantees or interleave")[0] == 1


@pytest.mark.parametrize(
    ("source", "start"), [(WEAK, "two concurrent calls"), (EXACT, 'counts: "Each add counts" does not hold if')]
)
def test_a_lost_update_is_an_error_whatever_the_guarantee_says(source, start, tmp_path):
    result = run_check(write_check_file(tmp_path, RACY + source), Check("interleave", "add"))
    assert (result.status, result.finding.reproduction) == (Status.FAILED, Reproduction.CONFIRMED)
    assert result.message.startswith(start)


def test_a_lock_in_the_handle_is_judged_across_processes(tmp_path):
    path = write_check_file(tmp_path, IMPORT + HELD_IN_THE_HANDLE)
    result = run_check(path, Check("guarantees", "not_reentrant"))
    assert (result.status, result.finding.reproduction) == (Status.FAILED, Reproduction.CONFIRMED)


# Beside QueueGuarantees

AFTER_CANCEL = f"""{IMPORT}{CANCEL}
@guarantee(claim)
def idle_after_cancel(past, call):
    return not (call.result and past.of(cancel))
"""


@pytest.mark.parametrize(("options", "broken"), [("", ["idle_after_cancel"]), ("waive='idle_after_cancel'", [])])
def test_a_role_that_only_a_guarantee_names_is_called(options, broken, tmp_path):
    with Runner(check_file(tmp_path, featured.Featured, options, AFTER_CANCEL), QUICK) as runner:
        assert runner.guarantees.broken == broken
        assert runner.guarantees.tested["cancel-is-final"] > 0


@pytest.mark.parametrize(
    ("options", "extra", "message"),
    [
        ("waive='idle'", AFTER_CANCEL, "cannot waive 'idle'; the choices are .* and 'idle_after_cancel'"),
        ("", f"{IMPORT}@guarantee(claim)\ndef odd(past, call): return past[9]", r"odd\(\) raises IndexError"),
    ],
    ids=["waiver", "exception"],
)
def test_a_mistake_in_a_queue_file_ends_the_loading(options, extra, message, tmp_path):
    with (
        pytest.raises(ConfigError, match=message),
        Runner(check_file(tmp_path, featured.Featured, options, extra), QUICK),
    ):
        pass
