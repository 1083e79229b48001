"""The reasons why a request is not examined, or not in every scenario."""

from typing import Self

from fencepost.base.private import UnsupportedRelease
from fencepost.races.values import error_text


class NotExamined(Exception):
    """A request cannot be examined. The message continues the sentence "This endpoint ..."."""

    remedy = "remove that obstacle, or deselect the tests that have it"


class Unsuitable(NotExamined):
    """There is nothing to replay, or no need to. Unlike any other obstacle, this is no failure of a replay."""


class Unstaged(NotExamined):
    """No rows were found on which two different requests could race. The message is a whole sentence."""


class Mismatch(NotExamined):
    """The copy cannot take the rows of the test, or a replay does not do there what its request did."""

    remedy = (
        "run the tests on PostgreSQL, and fix what fails there; "
        "if nothing does, look for a caveat about the copy, or for state that is kept outside of the database"
    )


class Blocked(NotExamined):
    """The sandbox has stopped a replay from reaching something other than the copy."""

    remedy = "mock that call in the test, or list its function in the ini option fencepost_effects"


class UnsupportedStack(NotExamined):
    """Fencepost cannot examine any request of this kind, so the run must not pass."""

    remedy = ""  # if there is one, the message has it

    @classmethod
    def of(cls, error: UnsupportedRelease) -> Self:
        return cls(f"cannot be replayed: {error}")


class WrongTypes(UnsupportedStack):
    """The copy lacks the type of a column that the request may use, so what a replay shows is not to be trusted."""

    remedy = "set FENCEPOST_DATABASE to a server that has this type, or give the column one that PostgreSQL has"


class Aborted(NotExamined):
    """A process has timed out or was killed. That may depend on the load of the machine, so the run must not pass."""

    remedy = "if the machine is overloaded, lower --fencepost-processes"


class InternalFailure(NotExamined):
    """Fencepost itself has failed, so the run must not pass."""

    remedy = "please report this"

    @classmethod
    def of(cls, error: Exception) -> Self:
        return cls(f"has hit a bug in Fencepost ({error_text(error)})")
