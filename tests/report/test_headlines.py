"""Each problem is put into one line."""

import pytest

from fencepost import problems
from fencepost.model.base import Call, Raised
from fencepost.model.history import Operation
from fencepost.report.headlines import as_title, headline

GET = Operation(Call("get"), 1)
PUT = Operation(Call("put", (2,)), None)


def describe(operation):
    return f"{operation.call}  # {operation.result}"


class OwnProblem:
    def headline(self, describe):
        return f"{describe(GET)} is too slow"


@pytest.mark.parametrize(
    ("problem", "line"),
    [
        (problems.WrongResult(GET, (3, 2, 3)), "get()  # 1, must be 2 or 3"),
        (problems.WrongResult(GET, (Raised("KeyError"),)), "get()  # 1, must be an error, KeyError"),
        (
            problems.NotLinearizable((GET, PUT)),
            "no order of these calls explains their replies: get()  # 1; put(2)  # None",
        ),
        (problems.WrongState("jobs[0].token", "1", "2"), "afterwards jobs[0].token is 1, must be 2"),
        (problems.WrongState("", "1", "2"), "afterwards there is 1, must be 2"),
        (problems.UnreadableState("OSError", "gone"), "afterwards it cannot be read: OSError: gone"),
        (problems.OpenFailed("OSError: gone"), "open('queue.db') raises OSError: gone"),
        (problems.AfterPowerLoss(problems.WrongState("n", "1", "2")), "after a power cut, n is 1, must be 2"),
        (problems.AfterPowerLoss(problems.WrongResult(GET, (2,))), "after a power cut, get()  # 1, must be 2"),
        (problems.AcknowledgedWriteLost(PUT), "a power cut takes back what had returned: put(2)  # None"),
        (OwnProblem(), "get()  # 1 is too slow"),
    ],
)
def test_a_problem_has_a_headline(problem, line):
    assert headline(problem, describe, "queue.db") == line


@pytest.mark.parametrize(
    ("line", "title"),
    [
        ("get()  # 1, must be 2", "get() returns 1 instead of 2"),
        ("get()  # raises KeyError, must be 2", "get() raises KeyError instead of 2"),
        ("ends its process", "ends its process"),
    ],
)
def test_a_title_has_words_in_place_of_comments(line, title):
    assert as_title(line) == title
