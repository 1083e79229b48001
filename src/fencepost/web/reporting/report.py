"""Everything that the reports say about a run."""

import math
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from fencepost.base.text import counted, listed
from fencepost.findings.accepted import Key, PluginEntry
from fencepost.findings.paths import relative_path
from fencepost.findings.reproducer_files import ReproducerFile
from fencepost.web.data.findings import Finding
from fencepost.web.data.obstacles import Tolerance, Unreached, WrongTypes
from fencepost.web.data.options import EndpointFilter
from fencepost.web.data.results import Results
from fencepost.web.reporting.acceptance import Acceptance
from fencepost.web.reporting.base_revision import Age, Answer, Harm
from fencepost.web.reporting.causes import Cause, by_function, by_key, find_causes, joined_by_fix, key_of
from fencepost.web.reporting.coverage import Coverage, by_obstacle, coverage_of
from fencepost.web.reporting.pull_requests import is_in_changed_code
from fencepost.web.reporting.reach import Effort, Reach, Scope
from fencepost.web.reporting.regression_files import files_to_keep, regression_files
from fencepost.web.reporting.verdict import Breakdown, Doubt, PluginVerdict, Status, count_replayed

MAX_NAMES = 3


class RunnerCommand:
    """The command with which the user runs the tests. This one is pytest."""

    verbose_flag = "-v"
    without_migrations = "--no-migrations"

    def for_tests(self, tests: Sequence[str], root: Path, arguments: Sequence[str]) -> list[str]:
        """Return the command line that examines the tests with these node ids, which are relative to ``root``."""
        names = (test.partition("::") for test in tests)
        paths = [relative_path(root / file) + separator + name for file, separator, name in names]
        return ["pytest", "--fencepost", *arguments, *paths]

    def to_repeat(self, _tests: Sequence[str], arguments: Sequence[str], /) -> list[str]:
        """Return the arguments of Python that run this very command again, given those that pytest has got."""
        return ["-m", "pytest", *(each for each in arguments if each != "--")]


@dataclass(frozen=True, kw_only=True)
class ReportOptions:
    """The options that affect only the verdict and the reports."""

    directory: Path
    accepted_path: Path
    accept: bool = False
    strict: bool = False
    tries_fixes: bool = False
    verbose: bool = False
    is_sqlite_only: bool = False
    settings: Mapping[str, str] = field(default_factory=dict)
    """The production settings, as they may be shown."""
    command: RunnerCommand = field(default_factory=RunnerCommand)
    arguments: Sequence[str] = ()
    """The arguments of the command line that a rerun needs, too."""
    endpoints: EndpointFilter = field(default_factory=EndpointFilter)
    effort: Effort = field(default_factory=Effort)
    functions: Sequence[str] = ()
    """The value of ``fencepost_functions``."""
    users: Collection[str] = ()
    """The value of ``fencepost_users``."""
    max_memory_bytes: float = math.inf
    revision: str | None = None
    """The value of ``--fencepost-changed``."""


@dataclass(frozen=True, kw_only=True)
class Report:
    """The results of a run, compared with the accepted findings. Each output format renders this."""

    results: Results
    scope: Scope
    options: ReportOptions
    entries: Sequence[PluginEntry] = ()
    """What the file of accepted findings has now."""
    update: str = ""
    """What ``--fencepost-accept`` has done to that file."""
    newly_accepted: Sequence[Cause] = ()
    """The causes that would have failed the run without that."""
    errors: Sequence[str] = ()
    """What has gone wrong after the examination."""
    unmatched: Sequence[str] = ()
    """A message for each name or setting that the user wants examined, but that the whole suite has no use for."""
    setup_advice: str = ""
    """What may be the reason if no test has run."""
    answers_of_base: Mapping[Harm, Answer] = field(default_factory=dict)
    """Whether the revision of ``--fencepost-changed`` has each error that is not accepted."""

    @cached_property
    def reach(self) -> Reach:
        return Reach(self.results, self.scope, self.options.effort)

    @cached_property
    def acceptance(self) -> Acceptance:
        return Acceptance(self.entries, self.reach, is_sqlite_only=self.options.is_sqlite_only)

    @cached_property
    def coverage(self) -> Coverage:
        return coverage_of(self.results)

    @property
    def causes(self) -> list[Cause]:
        return [*self.failing, *self.old, *self.accepted, *self.notes]

    @cached_property
    def failing(self) -> list[Cause]:
        """The causes that fail the run. Nothing accepted is part of them, so it cannot hide what is new.

        Those that are old, or may be accepted races in a new guise, come last. Otherwise those come first that the
        pull request has caused: they are in changed code, or the base does not have them.
        """

        def rank(cause: Cause) -> tuple[bool, bool]:
            errors = list(filter(self.is_error, cause.findings))
            is_known = all(self.is_old(each) or self.acceptance.may_know(each) for each in errors)
            is_new = any(answer and answer.age is Age.NEW for answer in map(self.answer_of_base, errors))
            return is_known, not (is_new or self.is_changed(cause))

        causes = find_causes(filter(self.is_error, self._new), [each for each in self._new if not self.is_error(each)])
        return sorted(joined_by_fix(causes, self.results.fixes), key=rank)

    @cached_property
    def old(self) -> list[Cause]:
        """The errors that do not fail the run, because its base revision has them, too."""
        return find_causes(filter(self._is_excused, self.results.findings))

    @cached_property
    def accepted(self) -> list[Cause]:
        return find_causes(filter(self.acceptance.accepts, self.results.findings))

    @cached_property
    def notes(self) -> list[Cause]:
        """The notes of each function that has no new error."""
        causes = [cause for cause in by_function(self._new) if not self.is_error(cause.worst)]
        return sorted(causes, key=lambda cause: not self.is_changed(cause))

    def is_changed(self, cause: Cause) -> bool:
        """Return whether a cause is in code that differs from the revision of ``--fencepost-changed``."""
        return any(is_in_changed_code(finding, self.results.edits) for finding in cause.findings)

    def answer_of_base(self, finding: Finding) -> Answer | None:
        if not (self.answers_of_base and finding.is_harmful):
            return None
        return self.answers_of_base.get(Harm.of(finding, self.scope.root))

    def is_old(self, finding: Finding) -> bool:
        answer = self.answer_of_base(finding)
        return answer is not None and answer.age is Age.OLD

    def is_error(self, finding: Finding) -> bool:
        return finding.is_harmful or self.options.strict

    def regression_file_of(self, finding: Finding) -> ReproducerFile | None:
        return self.regression_files.get(key_of(finding, self.scope.root))

    @cached_property
    def regression_files(self) -> dict[Key, ReproducerFile]:
        return regression_files(self._with_tests, self.options.directory, self.reach, self.kept_regression_files)

    @cached_property
    def kept_regression_files(self) -> list[Path]:
        return files_to_keep(self._with_tests, self.options.directory, self.reach)

    @property
    def is_complete(self) -> bool:
        return self.reach.is_complete

    @cached_property
    def verdict(self) -> PluginVerdict:
        return PluginVerdict(
            results=self.results,
            scope=self.scope,
            has_new_findings=bool(self.failing),
            blocked=self.acceptance.blocked_endpoints(),
            has_errors=bool(self.errors),
            has_unmatched_names=bool(self.unmatched),
        )

    @property
    def status(self) -> Status:
        return self.verdict.status

    @property
    def breakdown(self) -> Breakdown | None:
        return self.verdict.breakdown

    @property
    def can_accept_endpoints(self) -> bool:
        obstacles = [obstacle for endpoint in self.verdict.blocked.values() for obstacle in endpoint.obstacles]
        is_acceptable = any(obstacle.tolerance is not Tolerance.NEVER for obstacle in obstacles)
        return is_acceptable and self.is_complete and not self.results.is_vacuous

    @cached_property
    def problems(self) -> list[str]:
        """The doubts of the verdict in words. One that follows from an earlier one is left out."""
        verdict = self.verdict
        problems = [*self.results.failures]
        if self.breakdown:
            problems.append(self._describe(self.breakdown))
        problems += self.errors
        problems += self.unmatched
        for name in verdict.unchecked_invariants:
            example = self.results.excused_invariants[name]
            problems.append(f"the invariant {name} was never checked, since it fails even without a race: {example}")
        if Doubt.LACK_OF_MEMORY in verdict.doubts:
            problems.append(self._describe_omissions())
        if Doubt.INTERRUPTED in verdict.doubts:
            problems.append(self._incomplete())
        else:
            problems += self._describe_blocked()
        if Doubt.NOTHING_EXAMINED in verdict.doubts and not problems:
            problems.append(f"nothing was examined: {self._why_nothing()}")
        return problems

    def rerun_command(self, finding: Finding) -> str:
        command = self.options.command
        arguments = [*self.options.arguments]
        if not finding.is_harmful:
            arguments.append("--fencepost-strict" if self.options.strict else command.verbose_flag)
        return shlex.join(command.for_tests(finding.tests, self.scope.root, arguments))

    @cached_property
    def _new(self) -> list[Finding]:
        return [each for each in self.results.findings if not (self.acceptance.accepts(each) or self._is_excused(each))]

    def _is_excused(self, finding: Finding) -> bool:
        return self.is_old(finding) and not self.options.strict

    @property
    def _with_tests(self) -> list[Finding]:
        """The first finding of each key that has a regression test."""
        findings = [finding for cause in self.causes for finding in cause.findings if finding.regression_test]
        return [first for first, *_ in by_key(findings, self.scope.root).values()]

    def _incomplete(self) -> str:
        if not self.scope.outcomes:
            return f"nothing was examined: {self._why_nothing()}"
        message = "the run stopped early, so this report is incomplete"
        if self.results.unfinished:
            message += f"; the examination of {counted(self.results.unfinished, 'request')} had not ended"
        return message

    def _describe_omissions(self) -> str:
        omitted = abridged(sorted(self.results.omissions), verbose=self.options.verbose)
        wanted_mib = math.ceil(self.results.wanted_memory_bytes / 2**20 / 100) * 100  # it is only a rough estimate
        message = (
            f"to stay within {self.options.max_memory_bytes / 2**20:,.0f} MiB, the run has left out {omitted}; "
            f"--fencepost-max-memory={wanted_mib}M should be enough"
        )
        if self.options.effort.has_pairs:
            message += ", and --fencepost-pairs=0 leaves out the sample of pairs on purpose"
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

    def _describe_blocked(self) -> Iterator[str]:
        blocked = self.verdict.blocked
        kinds = {obstacle.text: type(obstacle) for endpoint in blocked.values() for obstacle in endpoint.obstacles}
        for obstacle, names in by_obstacle(blocked).items():
            kind = kinds[obstacle]
            if self.breakdown and kind is self.breakdown.kind:
                continue
            if kind is Unreached and self.results.is_vacuous:
                continue
            problem = f"{_subject(names)} {obstacle}"
            yield f"{problem}; {kind.remedy}" if kind.remedy else problem

    def _why_nothing(self) -> str:
        results = self.results
        if not self.scope.outcomes:
            return f"no test has run; {self.setup_advice}" if self.setup_advice else "no test has run"
        if not results.requests and not results.endpoints:
            return (
                "no test made a request to Django, Flask, FastAPI or Starlette, or ran a task, a command or a function "
                "that writes; use their test clients, since requests to a live server cannot be replayed"
            )
        if results.is_out_of_time:
            return "the time has run out; raise --fencepost-max-time"
        if not results.writers:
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
