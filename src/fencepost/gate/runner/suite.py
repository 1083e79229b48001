"""The interface between the runner and the checks of one kind of file."""

from typing import Protocol

from fencepost.base.notices import post_internal_error
from fencepost.gate.report import endings
from fencepost.gate.results import Check, Result, Status
from fencepost.gate.runner.protocol import Ready


class Suite(Protocol):
    """The checks of one loaded file. Its constructor raises ``ConfigError`` if none of them could work."""

    def describe(self) -> Ready:
        """Return the checks of the file, and information about their techniques."""

    def run(self, check: Check) -> Result:
        """Run a check in a process of its own."""


def reporting_failed(error: Exception, check: Check, target_name: str) -> Result:
    """Log an exception that a child raised while building its result, and return an ``ERROR`` result instead."""
    post_internal_error(error, f"while reporting {check.name} of {target_name}")
    return Result(Status.ERROR, f"internal error: {endings.describe_error(error)}")
