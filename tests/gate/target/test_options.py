"""An option with a bad value is rejected, and one without any effect gets a warning."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Runner
from tests.check_files import RACY, write_check_file
from tests.cli.helpers import gate, written

pytestmark = pytest.mark.integration

IGNORED_NAMES = """\
POWERCUT = 'durable'
PROMISE = 'exactly once'
import functools
reset = functools.partial(total, con=1)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("POWER_CUT = 'Durable'", "POWER_CUT must be 'nothing', 'atomic' or 'durable', not 'Durable'"),
        ("ALONE = 'no'", "ALONE must be True or False"),
        ("WAIT = '60'", "WAIT must be a non-negative number of seconds"),
        ("VERSIONS = 'old'", "VERSIONS must be a list of at least two"),
        ("VERSIONS = ['', 'old']", "the directory 'old' in VERSIONS does not exist; create it with: pip install"),
        ("EFFECTS = ['mail.send']", "EFFECTS must be a list of Python functions"),
        ("STORAGE = 'mongodb'", "STORAGE must be 'files', 'postgresql' or 'redis'"),
        ("STORAGE = 're' + 'dis'", "STORAGE must be a string literal"),
    ],
)
def test_a_bad_value_is_rejected(line, message, tmp_path):
    with pytest.raises(ConfigError, match=f"^mine.py:12: {message}"):
        Runner(write_check_file(tmp_path, RACY + line)).close()


def test_an_ignored_name_that_looks_like_an_option_or_an_operation_gets_a_warning(tmp_path):
    write_check_file(tmp_path, RACY + IGNORED_NAMES)
    gate(tmp_path, "mine.py", "-k", "answers")
    assert written(tmp_path)["warnings"] == [
        "mine.py:12: unknown option POWERCUT is ignored; did you mean POWER_CUT?",
        "mine.py:13: PROMISE is ignored; it applies only to check files that define a worker and no open()",
        "mine.py:15: reset() is not checked because it has no parameter for the handle that open() returns",
    ]


def test_an_unknown_choice_of_the_lease_queue_is_a_warning(tmp_path):
    functions = "".join(f"def {name}(*arguments): pass\n" for name in ("open", "put", "claim", "ack", "nack"))
    write_check_file(tmp_path, f"from fencepost import LeaseQueue\nMODEL = LeaseQueue(order='fifo')\n{functions}")
    gate(tmp_path, "mine.py::replay[1-of-12]", "--effort", 0.1)
    assert written(tmp_path)["warnings"] == [
        "mine.py:2: LeaseQueue does not know order='fifo'; use one of 'oldest first', 'newest first', 'any'"
    ]
