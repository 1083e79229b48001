"""An option with a bad value is rejected, and one without any effect is a gap."""

from dataclasses import replace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.results import Check, Status
from fencepost.gate.runner import Runner
from tests.check_files import RACY, write_check_file
from tests.cli.helpers import gate, written

pytestmark = pytest.mark.slow

IGNORED_NAMES = """\
POWERCUT = 'durable'
PROMISE = 'exactly once'
import functools
reset = functools.partial(total, con=1)
from more import clear, parse
"""


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("POWER_CUT = 'Durable'", "POWER_CUT must be 'nothing', 'atomic' or 'durable', not 'Durable'"),
        ("ALONE = 'no'", "ALONE must be True or False"),
        ("WAIT = '60'", "WAIT must be a non-negative number of seconds"),
        ("VERSIONS = 'old'", "VERSIONS must be a list of at least two"),
        ("VERSIONS = ['', 'old']", "the directory 'old' in VERSIONS does not exist; create it with: pip install"),
        ("EFFECTS = ['mail.send']", "EFFECTS must be a list of Python functions"),
        ("UNCHECKED = 'audit'", "UNCHECKED must be a list of the names"),
        ("STORAGE = 'mongodb'", "STORAGE must be 'files', 'postgresql' or 'redis'"),
        ("STORAGE = 're' + 'dis'", "STORAGE must be a string literal"),
    ],
)
def test_a_bad_value_is_rejected(line, message, tmp_path):
    with pytest.raises(ConfigError, match=f"^mine.py:12: {message}"):
        Runner(write_check_file(tmp_path, RACY + line)).close()


def test_an_ignored_name_that_looks_like_an_option_or_an_operation_is_a_gap(tmp_path):
    (tmp_path / "more.py").write_text("def clear(con): pass\ndef parse(text): pass\n")
    write_check_file(tmp_path, RACY + IGNORED_NAMES)
    assert gate(tmp_path, "mine.py", "-k", "answers").returncode == 2
    assert [gap.partition("; ")[0] for gap in written(tmp_path)["unchecked"]] == [
        "mine.py:12: unknown option POWERCUT is ignored",
        "mine.py:13: PROMISE is ignored, since it applies only to check files that define a worker and no open()",
        "mine.py:15: reset() is never called, since it has no parameter for the handle that open() returns",
        "mine.py:16: clear() is never called, since it is imported",
    ]


def test_a_function_that_the_model_does_not_know_is_a_gap(tmp_path):
    functions = "".join(f"def {name}(queue, *_): pass\n" for name in ("open", "put", "claim", "ack", "nack", "extend"))
    source = f"from fencepost import LeaseQueue\nMODEL = LeaseQueue()\n{functions}def helper(text): pass\n"
    with Runner(write_check_file(tmp_path, source)) as runner:
        (gap,) = runner.run(replace(runner.checks[0], effort=0.1)).gaps
    assert gap.startswith("mine.py:8: extend() is never called, since MODEL has no such operation; ")


@pytest.mark.parametrize(
    ("line", "is_gap"), [("", False), ("POWER_CUT = 'nothing'", False), ("POWER_CUT = 'durable'", True)]
)
def test_a_missing_strace_is_a_gap_only_for_a_stated_promise(line, is_gap, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    with Runner(write_check_file(tmp_path, RACY + line)) as runner:
        result = runner.run(Check("power_cut", "1"))
    assert result.status is Status.SKIPPED
    expected = "mine.py:12: POWER_CUT is set, but `power_cut` cannot run: strace is not installed"
    assert [gap.partition("; ")[0] for gap in result.gaps] == [expected] * is_gap


def test_threads_that_the_handle_refuses_are_a_gap(tmp_path):
    with Runner(write_check_file(tmp_path, RACY + "THREADS = True")) as runner:
        (gap,) = runner.run(next(check for check in runner.checks if check.technique == "threads")).gaps
    assert "THREADS is set, but `threads` cannot run: the handle cannot be used from a second thread" in gap


def test_an_unknown_choice_of_the_lease_queue_is_a_gap(tmp_path):
    functions = "".join(f"def {name}(*arguments): pass\n" for name in ("open", "put", "claim", "ack", "nack"))
    write_check_file(tmp_path, f"from fencepost import LeaseQueue\nMODEL = LeaseQueue(order='fifo')\n{functions}")
    gate(tmp_path, "mine.py::replay[1-of-12]", "--effort", 0.1)
    assert written(tmp_path)["unchecked"] == [
        "mine.py:2: LeaseQueue does not know order='fifo'; use one of 'oldest first', 'newest first', 'any'"
    ]
