"""The reasons why a request is not examined, or not in every scenario."""

from enum import Enum, auto
from typing import Self

from fencepost.base.private import UnsupportedRelease
from fencepost.races.values import error_text


class Tolerance(Enum):
    """When an obstacle is only advice. Otherwise it is a gap, and the run cannot pass."""

    ALWAYS = auto()
    """There is nothing to check, or a budget has left it out."""
    IF_EXAMINED = auto()
    """The same writes were examined in another scenario or request, or the user has accepted the obstacle."""
    IF_ACCEPTED = auto()
    NEVER = auto()


class NotExamined(Exception):
    """An *obstacle*: the reason why a request cannot be examined. Its message continues "This endpoint ..."."""

    code = "other"
    """The name of its kind in the file of accepted findings, which is public."""
    tolerance = Tolerance.IF_EXAMINED
    remedy = "remove that obstacle, or deselect the tests that have it"
    detail = ""
    """What the reports add to the message. It may vary between runs, so obstacles are compared without it."""

    @property
    def text(self) -> str:
        return f"{self} ({self.detail})" if self.detail else str(self)


class Unsuitable(NotExamined):
    """There is nothing to replay, or no need to. Unlike any other obstacle, this is no failure of a replay."""

    tolerance = Tolerance.ALWAYS


class Unrecorded(Unsuitable):
    """A unit has written in its test, but no checkpoint was kept from which to replay that."""

    code = "unrecorded"
    tolerance = Tolerance.IF_EXAMINED
    remedy = ""  # if there is one, the message has it


class Bypassed(Unsuitable):
    """A unit has written through the driver itself. Other requests cannot vouch for a write that none can replay."""

    code = "bypasses-orm"
    tolerance = Tolerance.IF_ACCEPTED
    remedy = "execute that SQL with Django's `connection.cursor().execute()` or SQLAlchemy's `exec_driver_sql()`"

    @classmethod
    def at(cls, line: str) -> Self:
        obstacle = cls("writes through a raw connection of the database driver, which cannot be replayed")
        obstacle.detail = f"at {line}"
        return obstacle


class HiddenCommit(Unsuitable):
    """A request was replayed, but no schedule has the window in which it would race."""

    code = "hidden-commit"
    tolerance = Tolerance.IF_ACCEPTED
    remedy = "send the statements and the COMMIT separately"


class Unreached(Unsuitable):
    """The run has ended before a request had its first schedule."""

    tolerance = Tolerance.NEVER
    remedy = "raise --fencepost-max-time"


class Unrepeatable(Unsuitable):
    """The second pass of a narrowed run has not recorded a request that the first one has seen."""

    tolerance = Tolerance.NEVER
    remedy = "let each run of the tests begin with the same state, or pass --fencepost-one-pass"


class Unstaged(NotExamined):
    """No rows were found on which two different requests could race. The message is a whole sentence."""


class Mismatch(NotExamined):
    """The copy cannot take the rows of the test, or a replay does not do there what its request did."""

    code = "mismatch"
    remedy = (
        "run the tests on PostgreSQL, and fix what fails there; "
        "if nothing does, look for a caveat about the copy, or for state that is kept outside of the database"
    )


class FailsAlone(Mismatch):
    """A request fails on PostgreSQL without a race or a crash, so it is likely to fail in production, too."""

    code = "fails-alone"
    tolerance = Tolerance.IF_ACCEPTED
    remedy = (
        "fix that, or set the ini option fencepost_sqlite_only if production uses SQLite; "
        "if it concerns state outside of the database, such as a search index, mock that"
    )


class Blocked(NotExamined):
    """The sandbox has stopped a replay from reaching something other than the copy."""

    code = "blocked"
    remedy = (
        "mock that call in the test, or give it a Python function of its own, "
        "and list that in the ini option fencepost_effects"
    )


class BlockedImport(Blocked):
    """The sandbox has stopped a module that the request is the first to import."""

    remedy = "import that module at the top of the test's file, so that no replay has to"


class UnsupportedStack(NotExamined):
    """Fencepost cannot examine any request of this kind, so the run must not pass."""

    code = "unsupported-stack"
    tolerance = Tolerance.IF_ACCEPTED
    remedy = ""  # if there is one, the message has it

    @classmethod
    def of(cls, error: UnsupportedRelease) -> Self:
        return cls(f"cannot be replayed: {error}")


class WrongTypes(UnsupportedStack):
    """The copy lacks the type of a column that the request may use, so what a replay shows is not to be trusted."""

    code = "wrong-types"
    remedy = "set FENCEPOST_DATABASE to a server that has this type, or give the column one that PostgreSQL has"


class Aborted(NotExamined):
    """A process has timed out or was killed. That may depend on the load of the machine, so the run must not pass."""

    code = "aborted"
    tolerance = Tolerance.IF_ACCEPTED
    remedy = "if the machine is overloaded, try --fencepost-processes=1"


class InternalFailure(NotExamined):
    """Fencepost itself has failed, so the run must not pass."""

    tolerance = Tolerance.NEVER
    remedy = "please report this"

    @classmethod
    def of(cls, error: Exception) -> Self:
        return cls(f"has hit a bug in Fencepost ({error_text(error)})")
