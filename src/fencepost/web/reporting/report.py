"""Everything that the reports say about a run, and its exit status."""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from functools import cached_property
from pathlib import Path

from fencepost.base.text import counted, listed
from fencepost.findings.accepted import PluginEntry
from fencepost.findings.paths import relative_path
from fencepost.findings.reproducer_files import ReproducerFile
from fencepost.web.findings import Finding
from fencepost.web.obstacles import Aborted, InternalFailure, NotExamined, UnsupportedStack, WrongTypes
from fencepost.web.options import EndpointFilter
from fencepost.web.reporting.acceptance import Acceptance
from fencepost.web.reporting.breakdown import Breakdown, count_replayed, find_breakdown
from fencepost.web.reporting.causes import Cause, Group, find_causes, fold
from fencepost.web.reporting.coverage import Coverage, by_obstacle, coverage_of
from fencepost.web.reporting.regression_files import regression_files
from fencepost.web.reporting.scope import Scope
from fencepost.web.results import Results

MAX_NAMES = 3

_ADVICE_AFTER_ABORT = f"{Aborted.remedy}; if this happens every time, use --fencepost-accept"


class Status(StrEnum):
    """The values are public."""

    PASSED = "passed"
    FAILED = "failed"
    UNKNOWN = "unknown"

    @property
    def exit_status(self) -> int:
        return {Status.PASSED: 0, Status.FAILED: 1, Status.UNKNOWN: 2}[self]


@dataclass(frozen=True, kw_only=True)
class ReportOptions:
    directory: Path
    accepted_path: Path
    accept: bool = False
    strict: bool = False
    verbose: bool = False
    settings: Mapping[str, str] = field(default_factory=dict)
    """The production settings, as they may be shown."""
    arguments: Sequence[str] = ()
    """Those on the command line that a rerun needs, too."""
    endpoints: EndpointFilter = field(default_factory=EndpointFilter)
    functions: Sequence[str] = ()
    """Those of ``fencepost_functions``."""
    revision: str | None = None
    """That of ``--fencepost-changed``."""


@dataclass(frozen=True, kw_only=True)
class Report:
    results: Results
    scope: Scope
    options: ReportOptions
    entries: Sequence[PluginEntry] = ()
    """What the file of accepted findings has now."""
    update: str = ""
    """What ``--fencepost-accept`` has done to that file."""
    errors: Sequence[str] = ()
    """What has gone wrong after the examination."""
    setup_advice: str = ""
    """What may be the reason if no test has run."""

    @cached_property
    def acceptance(self) -> Acceptance:
        return Acceptance(self.entries, self.results, self.scope)

    @cached_property
    def coverage(self) -> Coverage:
        return coverage_of(self.results)

    @cached_property
    def causes(self) -> list[Cause]:
        return find_causes(self.results.findings)

    @cached_property
    def accepted(self) -> list[Cause]:
        return [cause for cause in self.causes if self.acceptance.accepts(cause.worst)]

    @cached_property
    def failing(self) -> list[Cause]:
        return [cause for cause in self._new if cause.worst.is_harmful or self.options.strict]

    @cached_property
    def notes(self) -> list[Cause]:
        return [cause for cause in self._new if cause not in self.failing]

    @cached_property
    def groups(self) -> list[Group]:
        """Those that fail the run."""
        return fold(self.failing)

    @cached_property
    def regression_files(self) -> dict[Cause, ReproducerFile]:
        return regression_files(self.causes, self.options.directory)

    @property
    def is_complete(self) -> bool:
        return self.scope.is_finished and self.results.is_complete

    @property
    def status(self) -> Status:
        if self.failing and not self.breakdown:
            return Status.FAILED
        return Status.UNKNOWN if self.problems else Status.PASSED

    @cached_property
    def breakdown(self) -> Breakdown | None:
        if self._was_interrupted:
            return None  # it is not known how the other replays would have gone
        endpoints = self.results.endpoints
        accepted = set(filter(self.acceptance.accepts_endpoint, endpoints)) if self.coverage.examined else set()
        return find_breakdown(endpoints, accepted)

    @cached_property
    def problems(self) -> list[str]:
        """Why the run cannot pass, even without a finding. The cause of a breakdown comes first."""
        problems = [*self.results.failures]
        if self.breakdown:
            problems.append(self._describe(self.breakdown))  # a failure, such as a lost server, is the deeper cause
        problems += self.errors
        for name, example in sorted(self.results.excused_invariants.items()):
            if name not in self.results.checked_invariants:
                problems.append(
                    f"the invariant {name} was never checked, since it fails even without a race: {example}"
                )
        if self._was_interrupted:
            problems.append(self._incomplete())
        for obstacle, names in self._further_obstacles(InternalFailure).items():
            problems.append(f"{_subject(names)} {obstacle}; {InternalFailure.remedy}")
        problems += self._unaccepted(UnsupportedStack, "to let the run pass without it, use --fencepost-accept")
        problems += self._unaccepted(Aborted, _ADVICE_AFTER_ABORT)
        if not self.coverage.examined and not problems and not self._is_unaffected:
            problems.append(f"nothing was examined: {self._why_nothing()}")
        return problems

    def rerun_command(self, finding: Finding) -> str:
        names = (test.partition("::") for test in finding.tests)
        tests = [relative_path(self.scope.root / file) + separator + name for file, separator, name in names]
        command = ["pytest", "--fencepost", *self.options.arguments]
        if not finding.is_harmful:
            command.append("--fencepost-strict" if self.options.strict else "-v")
        return shlex.join([*command, *tests])

    @property
    def _is_unaffected(self) -> bool:
        """Whether there were requests that write, but none of them ran changed code."""
        endpoints = self.results.endpoints.values()
        return bool(self.results.edits.unaffected) and not any(each.writing_requests for each in endpoints)

    @property
    def _was_interrupted(self) -> bool:
        """A limit on the time does not count. Like the budget, it is the user's choice of how far to look."""
        return not self.scope.is_finished or (self.results.unfinished > 0 and not self.results.is_out_of_time)

    @property
    def _new(self) -> list[Cause]:
        return [cause for cause in self.causes if not self.acceptance.accepts(cause.worst)]

    def _incomplete(self) -> str:
        if not self.scope.outcomes:
            return f"nothing was examined: {self._why_nothing()}"
        message = "the run stopped early, so this report is incomplete"
        if self.results.unfinished:
            message += f"; the examination of {counted(self.results.unfinished, 'request')} had not ended"
        return message

    def _describe(self, breakdown: Breakdown) -> str:
        if breakdown.kind is WrongTypes:
            extent = "the copy of the database cannot be built with the right types"
        elif self.coverage.examined:
            total = count_replayed(self.results.endpoints)
            extent = f"{len(breakdown.endpoints):,} of {total:,} writing endpoints cannot be replayed"
        else:
            extent = "nothing was examined"
        link = ":" if breakdown.examples == breakdown.endpoints else "; for example,"
        cause = f"{extent}{link} {_subject(breakdown.examples)} {breakdown.obstacle}"
        return f"{cause}; {breakdown.kind.remedy}" if breakdown.kind.remedy else cause

    def _further_obstacles(self, kind: type[NotExamined]) -> dict[str, list[str]]:
        """Leave out the one that the breakdown names."""
        obstacles = by_obstacle(self.results.endpoints, kind)
        if self.breakdown:
            obstacles.pop(self.breakdown.obstacle, None)
        return obstacles

    def _unaccepted(self, kind: type[NotExamined], advice: str) -> list[str]:
        problems = []
        for obstacle, names in self._further_obstacles(kind).items():
            if not self.coverage.examined:
                problems.append(f"nothing was examined: {_subject(names)} {obstacle}")
            elif new := [name for name in names if not self.acceptance.accepts_endpoint(name)]:
                problems.append(f"{_subject(new)} {obstacle}; {advice}")
        return problems

    def _why_nothing(self) -> str:
        results = self.results
        if not self.scope.outcomes:
            return f"no test has run; {self.setup_advice}" if self.setup_advice else "no test has run"
        if not results.requests and not results.endpoints:
            return (
                "no test made a request to Django, Flask, FastAPI or Starlette, or ran a task or a command; "
                "use their test clients, since requests to a live server cannot be replayed"
            )
        if results.is_out_of_time:
            return "the time has run out; raise --fencepost-max-time"
        if not any(endpoint.writing_requests for endpoint in results.endpoints.values()):
            if results.excluded:
                return "all endpoints that write are excluded"
            return (
                f"the tests made {counted(results.requests, 'request')}, "
                "but none wrote to a database through Django's ORM or SQLAlchemy"
            )
        return "no writing request could be replayed, for the reasons above"


def abridged(names: Sequence[str], *, verbose: bool = False) -> str:
    """Return "a, b, c and 4 more"."""
    if verbose or len(names) <= MAX_NAMES + 1:
        return listed(names)
    return listed([*names[:MAX_NAMES], f"{len(names) - MAX_NAMES:,} more"])


def _subject(names: Sequence[str]) -> str:
    """Return a subject in the singular, which is what an obstacle continues."""
    return names[0] if len(names) == 1 else f"each of {abridged(names)}"
