"""Decides the exit status of a run. Nothing else does, and no message has a part in it.

A run passes only if it has no new finding and no ``Doubt``. A search that has used up its budget raises no doubt, since
it has run as planned. Whether an obstacle does is the ``Tolerance`` of its class.
"""

from dataclasses import dataclass
from enum import Enum, StrEnum, auto
from functools import cached_property

from fencepost.web.data.results import Results
from fencepost.web.reporting.breakdown import Breakdown, Endpoints, find_breakdown
from fencepost.web.reporting.scope import Scope


class Status(StrEnum):
    """The values are public."""

    PASSED = "passed"
    FAILED = "failed"
    UNKNOWN = "unknown"

    @property
    def exit_status(self) -> int:
        return {Status.PASSED: 0, Status.FAILED: 1, Status.UNKNOWN: 2}[self]


class Doubt(Enum):
    """Why a run cannot pass, even without a finding. The deeper causes come first."""

    OWN_FAILURE = auto()
    BREAKDOWN = auto()
    ERROR = auto()
    UNMATCHED_NAME = auto()
    UNCHECKED_INVARIANT = auto()
    INTERRUPTED = auto()
    BLOCKED_ENDPOINT = auto()
    NOTHING_EXAMINED = auto()


@dataclass(frozen=True, kw_only=True)
class Verdict:
    """The facts on which the status depends."""

    results: Results
    scope: Scope
    has_new_findings: bool
    blocked: Endpoints
    """The endpoints with obstacles that are neither tolerated nor accepted, each with only those."""
    has_errors: bool
    """Whether a file could not be written."""
    has_unmatched_names: bool

    @property
    def status(self) -> Status:
        if self.has_new_findings and Doubt.BREAKDOWN not in self.doubts:
            return Status.FAILED
        return Status.UNKNOWN if self.doubts else Status.PASSED

    @cached_property
    def doubts(self) -> list[Doubt]:
        evidence = {
            Doubt.OWN_FAILURE: self.results.failures,
            Doubt.BREAKDOWN: self.breakdown,
            Doubt.ERROR: self.has_errors,
            Doubt.UNMATCHED_NAME: self.has_unmatched_names,
            Doubt.UNCHECKED_INVARIANT: self.unchecked_invariants,
            Doubt.INTERRUPTED: self._was_interrupted,
            Doubt.BLOCKED_ENDPOINT: self.blocked,
            Doubt.NOTHING_EXAMINED: not self.results.has_examined and not self._is_unaffected,
        }
        return [doubt for doubt in Doubt if evidence[doubt]]

    @cached_property
    def breakdown(self) -> Breakdown | None:
        if self._was_interrupted:
            return None  # it is not known how the other replays would have gone
        return find_breakdown(self.results.endpoints, self.blocked)

    @property
    def unchecked_invariants(self) -> list[str]:
        return sorted(self.results.excused_invariants.keys() - self.results.checked_invariants)

    @property
    def _is_unaffected(self) -> bool:
        """Whether there were requests that write, but none of them ran changed code."""
        endpoints = self.results.endpoints.values()
        return bool(self.results.edits.unaffected) and not any(each.writing_requests for each in endpoints)

    @property
    def _was_interrupted(self) -> bool:
        """A limit on the time does not count. It bounds the depth, and what it leaves untouched is ``Unreached``."""
        return not self.scope.is_finished or (self.results.unfinished > 0 and not self.results.is_out_of_time)
