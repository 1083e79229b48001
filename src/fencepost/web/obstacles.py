"""The reasons why a request is not examined, or not in every scenario."""

from typing import Self

from fencepost.races.values import error_text


class NotExamined(Exception):
    """A request cannot be examined. The message continues the sentence "This endpoint ..."."""


class Unsuitable(NotExamined):
    """There is nothing to replay, or no need to. Unlike any other obstacle, this is no failure of a replay."""


class Blocked(NotExamined):
    """The sandbox has stopped a replay from reaching something other than the copy."""


class UnsupportedStack(NotExamined):
    """Fencepost cannot examine any request of this kind, so the run must not pass."""


class Aborted(NotExamined):
    """A process has timed out or was killed. That may depend on the load of the machine, so the run must not pass."""


class InternalFailure(NotExamined):
    """Fencepost itself has failed, so the run must not pass."""

    @classmethod
    def of(cls, error: Exception) -> Self:
        return cls(f"has hit a bug in Fencepost ({error_text(error)})")
