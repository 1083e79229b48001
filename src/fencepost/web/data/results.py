"""The findings of a run, and what it has and has not examined."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple

from fencepost.web.data.edits import Remedy
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.obstacles import Mismatch, NotExamined, Tolerance
from fencepost.web.data.recordings import OrmName
from fencepost.web.data.retests import Bug
from fencepost.web.data.rules import Rule
from fencepost.web.data.traced import TracedUnit
from fencepost.web.data.units import FunctionName
from fencepost.web.data.writes import ExaminedRun, Use


@dataclass(frozen=True)
class Exploration:
    """How far one scenario was explored."""

    scenario: Scenario
    runs: int
    """The number of schedules, or of crashes."""
    is_complete: bool = True
    preemption_bound: int | None = None
    """The number of preemptions up to which all schedules were explored, if the search is not complete."""
    covers_windows: bool = False
    """Whether a switch was tried between each read and the write that follows it."""
    has_polled: bool = False
    """Whether a request was set aside in a loop, because it seemed to wait for the other one."""


class Competition(StrEnum):
    """A scenario that takes certain rows, or that the configuration may rule out. The values are public."""

    TWO_USERS = "two_users"
    LAST_ONE = "last_one"
    RIVAL = "rival"
    OVERLAP = "overlap"
    REDELIVERY = "redelivery"
    EARLY_START = "early_start"


NO_USER = "no user or cart was recognized in the queries"
"""A reason to skip ``Competition.TWO_USERS``."""


class Skip(NamedTuple):
    """A race that was not tried. Unlike an obstacle, this is normal: most requests use up no stock, for example."""

    competition: Competition
    reason: str


@dataclass
class EndpointResult:
    """What was examined of an endpoint that has written to the database, or whose method suggests that it does."""

    writing_requests: int = 0
    examined_requests: int = 0
    explorations: list[Exploration] = field(default_factory=list)
    obstacles: list[NotExamined] = field(default_factory=list)
    """Why some or all of its requests were not examined, or not in every scenario."""
    skips: set[Skip] = field(default_factory=set)
    dismissals: Counter[Rule] = field(default_factory=Counter)
    """How many of its outcomes that no serial order explains each rule has dismissed."""
    writes_sessions: bool = False
    """Whether a request has written sessions and nothing else. That does not count as writing."""
    test_to_accept: str = ""
    """A test in which it has met an obstacle."""
    discovered: FunctionName | None = None
    """Its function, if it is an endpoint only because a test calls that."""
    tested_writes: set[Use] = field(default_factory=set)
    """The writes of that function in the calls that do more than to arrange their tests."""
    missed_writes: set[Use] = field(default_factory=set)
    """The writes of the requests that an obstacle has kept from being examined."""
    examined_writes: set[Use] = field(default_factory=set)
    writing_tests: set[str] = field(default_factory=set)
    examined_tests: set[str] = field(default_factory=set)
    """The tests with a request that was examined. In the other writing tests, one of those has stood in."""

    @property
    def is_examined(self) -> bool:
        """Whether any scenario has run. If there are obstacles, the endpoint is only partly examined."""
        return bool(self.examined_requests or self.explorations)

    @property
    def only_arranges(self) -> bool:
        """Whether it is a function that no test calls other than to prepare its rows."""
        return self.discovered is not None and not self.tested_writes

    def blockers(self, left_to_others: Collection[Use] = (), *, is_sqlite_only: bool) -> list[NotExamined]:
        """Return the obstacles that keep a run from passing, as long as the user has not accepted them.

        A call that only arranges its test could have had only notes, so it need not be examined. Nor need the writes
        that are ``left_to_others``, which a full run examines in requests that this run has left out.
        """
        missed = self.missed_writes - self.examined_writes
        gaps = {use for use in missed if not any(map(use.is_part_of, left_to_others))}
        is_covered = not gaps and (self.is_examined or bool(missed))
        has_gaps = bool(gaps & self.tested_writes) if self.discovered else not is_covered
        tolerated = {Tolerance.ALWAYS} if has_gaps else {Tolerance.ALWAYS, Tolerance.IF_EXAMINED}
        if self.only_arranges:
            tolerated.add(Tolerance.IF_ACCEPTED)
        blockers = [obstacle for obstacle in self.obstacles if obstacle.tolerance not in tolerated]
        return [obstacle for obstacle in blockers if not (is_sqlite_only and isinstance(obstacle, Mismatch))]

    def add(self, other: EndpointResult) -> None:
        self.writing_requests += other.writing_requests
        self.examined_requests += other.examined_requests
        self.writes_sessions |= other.writes_sessions
        self.explorations += other.explorations
        self.skips |= other.skips
        self.dismissals += other.dismissals
        self.test_to_accept = self.test_to_accept or other.test_to_accept
        self.discovered = self.discovered or other.discovered
        self.tested_writes |= other.tested_writes
        self.missed_writes |= other.missed_writes
        self.examined_writes |= other.examined_writes
        self.writing_tests |= other.writing_tests
        self.examined_tests |= other.examined_tests
        for obstacle in other.obstacles:
            self.add_obstacle(obstacle)

    def add_obstacle(self, obstacle: NotExamined) -> None:
        if str(obstacle) not in map(str, self.obstacles):
            self.obstacles.append(obstacle.with_traceback(None))


@dataclass
class Edits:
    """What ``--fencepost-changed`` has seen."""

    functions: set[str] = field(default_factory=set)
    """The functions that differ from the revision, as ``file::function``."""
    reached: set[str] = field(default_factory=set)
    """The changed functions that a writing request has run."""
    unaffected: set[str] = field(default_factory=set)
    """The endpoints with a writing request that cannot reach any edit."""
    unaffected_writes: set[Use] = field(default_factory=set)
    """The writes of those requests, as far as a full run could have examined them."""
    is_idle: bool = False
    """Whether the tests have run untraced, because no request could be affected."""
    units: list[TracedUnit] = field(default_factory=list)
    """The units of all tests in their order."""
    later_failures: dict[str, str] = field(default_factory=dict)
    """What has gone wrong in the passes after the first one, by test and in that order."""
    links: dict[tuple[str, str], str] = field(default_factory=dict)
    """An edit that affects a request, by its test and its endpoint."""
    reasons_for_all: set[str] = field(default_factory=set)
    """Why requests were examined whatever code they ran, if they were."""
    changed_endpoints: set[str] = field(default_factory=set)
    """The endpoints with a request that may run changed code. A new field of one of its models does not count."""
    new_endpoints: set[str] = field(default_factory=set)
    """The endpoints whose handler the revision does not have."""

    @property
    def is_narrowed(self) -> bool:
        """Whether requests were left out. The run then says nothing about the suite as a whole."""
        return self.is_idle or bool(self.unaffected)

    @property
    def affected_writers(self) -> list[TracedUnit]:
        """The units that must be examined. A reason for all also applies to the earlier ones that were only traced."""
        writers = [unit for unit in self.units if unit.writes]
        return [unit for unit in writers if unit.is_affected or (self.reasons_for_all and not unit.is_recorded)]

    def add(self, other: Edits) -> None:
        self.is_idle |= other.is_idle
        self.units += other.units
        self.later_failures |= {
            test: why for test, why in other.later_failures.items() if test not in self.later_failures
        }
        self.unaffected_writes |= other.unaffected_writes
        self.functions |= other.functions
        self.reached |= other.reached
        self.unaffected |= other.unaffected
        self.links |= other.links
        self.reasons_for_all |= other.reasons_for_all
        self.changed_endpoints |= other.changed_endpoints
        self.new_endpoints |= other.new_endpoints


Pair = tuple[str, ...]
"""Two endpoints in alphabetical order, or one with two payloads."""


def pair_of(*endpoints: str) -> Pair:
    return tuple(sorted(set(endpoints)))


@dataclass
class Pairs:
    """What has become of the different requests whose footprints conflict."""

    raced: dict[Pair, list[set[str]]] = field(default_factory=dict)
    """The pairs that were raced, each with the tests of each of its races."""
    unstaged: dict[Pair, str] = field(default_factory=dict)
    """The pairs that could not be raced in any attempt, each with the reason."""
    left_out: set[Pair] = field(default_factory=set)
    """The pairs that exceeded the budget, had too many other requests between them, or lack a recording."""

    def add(self, other: Pairs) -> None:
        for pair, races in other.raced.items():
            self.raced.setdefault(pair, []).extend(races)
        self.unstaged = {pair: why for pair, why in (other.unstaged | self.unstaged).items() if pair not in self.raced}
        self.left_out |= other.left_out


@dataclass(frozen=True, kw_only=True, eq=False)
class Fix:
    """A remedy that has passed its retests."""

    edits: Remedy
    together_with: Remedy = ()
    """The edits of earlier fixes that have taken part in those retests."""
    explorations: Sequence[Exploration] = ()
    exceptions: Sequence[str] = ()
    """The headlines of the new exceptions, which the user must handle."""
    notes: Sequence[str] = ()
    """The headlines of the other new notes."""
    left_out: Sequence[str] = ()
    """The endpoints with a job that it affects, but that was not kept for retests."""

    @property
    def is_complete(self) -> bool:
        return all(each.is_complete for each in self.explorations)


@dataclass(frozen=True)
class Rejection:
    """A remedy that has failed a retest."""

    edits: Remedy
    reason: str
    error: Finding | None = None
    """What the retest has found, if that is the reason."""


@dataclass(frozen=True)
class Fixes:
    """What ``--fencepost-try-fixes`` has found out. A bug that is in neither mapping has not had its turn."""

    found: Mapping[Bug, Fix] = field(default_factory=dict)
    rejected: Mapping[Bug, Sequence[Rejection]] = field(default_factory=dict)

    @property
    def edits(self) -> Remedy:
        return tuple(dict.fromkeys(edit for fix in self.found.values() for edit in fix.edits))

    def of(self, finding: Finding) -> Fix | None:
        return self.found.get(Bug.of(finding)) if finding.is_harmful else None


@dataclass
class Results:
    """The findings and the coverage of one process, of one test, or of the whole run."""

    requests: int = 0
    endpoints: dict[str, EndpointResult] = field(default_factory=dict)
    elsewhere: dict[str, EndpointResult] = field(default_factory=dict)
    """The endpoints of the other shards, which this one has only rehearsed. The service sets this last."""
    findings: list[Finding] = field(default_factory=list)
    """All findings. Several may have the same cause."""
    caveats: set[str] = field(default_factory=set)
    """Sentences about the run as a whole, such as how the copy may differ from the production database."""
    unfinished: int = 0
    """How many requests, or pairs of them, were not examined to the end when the run was interrupted or out of time."""
    is_out_of_time: bool = False
    omissions: set[str] = field(default_factory=set)
    """What was left out for lack of memory, such as ``the reader GET /orders``."""
    wanted_memory_bytes: float = 0
    """A budget that should avoid those omissions. The service sets this last."""
    failures: list[str] = field(default_factory=list)
    """Failures of Fencepost itself that concern no single endpoint."""
    has_deselected_tests: bool = False
    has_failed_tests: bool = False
    excluded: set[str] = field(default_factory=set)
    """The endpoints that the user does not want examined. They are not among the others."""
    excluded_writes: set[Use] = field(default_factory=set)
    """What the endpoints have written that a pattern excludes."""
    edits: Edits = field(default_factory=Edits)
    pairs: Pairs = field(default_factory=Pairs)
    fixes: Fixes = field(default_factory=Fixes)
    orms: set[OrmName] = field(default_factory=set)
    """Those of the examined requests."""
    tables: set[str] = field(default_factory=set)
    """Those in the databases of the examined requests."""
    checked_invariants: set[str] = field(default_factory=set)
    excused_invariants: dict[str, str] = field(default_factory=dict)
    """The invariants that fail for some request even without a race or a crash, each with an example."""
    examined_runs: list[ExaminedRun] = field(default_factory=list)
    uses_of_gets: set[Use] = field(default_factory=set)
    """The innermost lines of the statements of all requests that are meant only to read."""
    durations_s: dict[str, float] = field(default_factory=dict)
    """How long the examiners have worked on each endpoint. The two of a pair share its time."""
    migrations_s: float = 0
    """The longest wait for Django to create the tables of a copy."""

    @property
    def is_complete(self) -> bool:
        return not self.unfinished and not self.failures

    @property
    def known_endpoints(self) -> set[str]:
        return {*self.endpoints, *self.elsewhere, *self.excluded}

    @property
    def has_examined(self) -> bool:
        """Whether the run has examined anything. A shard may have an empty share, so all shards count."""
        return any(each.is_examined and not each.only_arranges for each in (self.endpoints | self.elsewhere).values())

    @property
    def is_vacuous(self) -> bool:
        """Whether the run has examined nothing, although it has left out nothing as unchanged."""
        return not self.has_examined and not self.edits.is_narrowed

    @property
    def writers(self) -> list[EndpointResult]:
        """The endpoints that have written, and whose findings could fail the run."""
        endpoints = self.endpoints | self.elsewhere
        return [each for each in endpoints.values() if each.writing_requests and not each.only_arranges]

    def endpoint(self, name: str) -> EndpointResult:
        return self.endpoints.setdefault(name, EndpointResult())

    def supersede(self, old: Finding, new: Finding) -> None:
        """Report a finding in place of an earlier one about the same race or crash."""
        assert any(each is old for each in self.findings), "a finding is superseded only once"
        self.findings = [new if each is old else each for each in self.findings]

    def attribute_to(self, test: str) -> None:
        """Take note that these are the results of one test."""
        for endpoint in self.endpoints.values():
            if endpoint.obstacles:
                endpoint.test_to_accept = test

    def add(self, other: Results) -> None:
        self.requests += other.requests
        for name, result in other.endpoints.items():
            self.endpoint(name).add(result)
        self.findings += other.findings
        self.caveats |= other.caveats
        self.orms |= other.orms
        self.tables |= other.tables
        self.unfinished += other.unfinished
        self.is_out_of_time |= other.is_out_of_time
        self.omissions |= other.omissions
        self.failures += [failure for failure in other.failures if failure not in self.failures]
        self.has_deselected_tests |= other.has_deselected_tests
        self.has_failed_tests |= other.has_failed_tests
        self.excluded |= other.excluded
        self.excluded_writes |= other.excluded_writes
        self.examined_runs += other.examined_runs
        self.uses_of_gets |= other.uses_of_gets
        for name, seconds in other.durations_s.items():
            self.durations_s[name] = self.durations_s.get(name, 0) + seconds
        self.migrations_s = max(self.migrations_s, other.migrations_s)
        self.edits.add(other.edits)
        self.pairs.add(other.pairs)
        self.fixes = Fixes({**self.fixes.found, **other.fixes.found}, {**self.fixes.rejected, **other.fixes.rejected})
        self.checked_invariants |= other.checked_invariants
        self.excused_invariants = other.excused_invariants | self.excused_invariants
