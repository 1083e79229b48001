"""A violation can be raised in a fork, and reaches the parent with all its evidence."""

import pickle

from fencepost.gate.violations.problems import ProcessExited
from fencepost.gate.violations.timeline import Remark
from fencepost.gate.violations.violation import OpenOnly, Violation
from fencepost.model.base import Call
from fencepost.model.history import INDETERMINATE, Operation


def test_pickling_keeps_all_fields_and_the_time_of_the_violation():
    operation = Operation(Call("put", (1,)), INDETERMINATE)
    violation = Violation(ProcessExited(), steps=(Remark("first:"), operation), layout=OpenOnly(2), topic="put")
    violation.files = {"queue.db": b"\0"}

    copy = pickle.loads(pickle.dumps(violation))  # noqa: S301 - pickled just now

    assert vars(copy) == vars(violation)
    assert copy.operations == [operation]
