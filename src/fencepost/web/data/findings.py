"""A race or a crash that does harm, as an examiner hands it to the reports."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, IntEnum, auto

from fencepost.findings.diagnostics import Diagnostic, Entry, Location
from fencepost.findings.kinds import Symptom
from fencepost.schedules.executions import Refusal, Schedule
from fencepost.web.data.edits import Remedy
from fencepost.web.data.rules import EXCUSES, Evidence, Rank, Rule
from fencepost.web.data.writes import DirectCall, Use


class Scenario(Enum):
    """What happens to a request."""

    DOUBLE_SUBMIT = auto()
    """The same request is made twice at once."""
    TWO_USERS = auto()
    """Two users make it at once."""
    RIVAL = auto()
    """It is made at the same time as a variation of itself: for another row, with a fresh key, or in another order."""
    PAIR = auto()
    """It is made at the same time as a different request."""
    EARLY_START = auto()
    """A task that it enqueues starts at once."""
    CRASH = auto()
    """The server process dies in the middle of it, and the client or the queue tries again."""


class Consequence(IntEnum):
    """What a finding leads to, from what is most often worth a fix to what is least often. It only sets the order."""

    STAYS_BROKEN = auto()
    WRONG_NUMBER = auto()
    SECOND_ROW = auto()
    REPEATED_CALL = auto()  # a second charge is like a second row
    TWO_SUCCESSES = auto()
    BEYOND_LOWERED_LIMIT = auto()
    OTHER = auto()  # a flag, lost data or a failed request


@dataclass(frozen=True)
class FormerIdentity:
    """Another place and subject by which an accepted entry may name a finding."""

    location: Location | None
    subject: str


@dataclass(frozen=True, kw_only=True)
class Trail:
    """The project's functions through which a request gets to the two steps of a race or a crash.

    No URL, no test and no row has a part in it. ``explanation/trails.py`` says how it is found.
    """

    handler: Location | None = None
    """The outermost one that does more than hand on the request: a view, a task, or a function that a test calls."""
    functions: Sequence[Location] = ()
    hashes: frozenset[str] = frozenset()
    """A hash of the code of each function."""
    first_step: str = ""
    """A hash that tells two races of these functions apart."""
    former_hash: str = ""
    """One hash of all that code, which an accepted entry may have in place of these."""
    former: Trail | None = None
    """The trail of ``ReadWindow.former``, which an accepted entry may have in place of this one."""


@dataclass(frozen=True, kw_only=True)
class Finding:
    """A race or a crash whose outcome no correct run explains, with all that the reports say about it."""

    symptom: Symptom
    scenario: Scenario
    subject: str
    """The table or the effect that is wrong."""
    affects: frozenset[str]
    """What tells two bugs at one place apart, and is never empty: columns, tables, an invariant or the response."""
    rule: Rule
    evidence: Evidence | None = None
    """The consequence that was shown. An error lacks one only if the user has raised its symptom."""
    consequence: Consequence = Consequence.OTHER
    is_exception: bool = False
    """Whether its symptom is an unhandled exception."""
    endpoints: Sequence[str]
    """The endpoint of the request, and for ``Scenario.PAIR`` also that of the other one."""
    guilty_endpoint: str = ""
    """The endpoint whose request makes the stale read, if that is known."""
    test: str
    other_test: str = ""
    """The test of the second request of a pair, if it is another test."""
    follower_test: str = ""
    """The test of the later request that shows the harm, if one does."""
    diagnostic: Diagnostic
    """The explanation. Its location is in the function to fix, and does not depend on the schedule."""
    stale_read: Location | None = None
    """The innermost line of the application in the read on which a race rests, if that is known."""
    is_write_back: bool = False
    """Whether the only harm is that the guilty request, without any lock, saves columns that it does not change."""
    trail: Trail = Trail()
    short_timeline: Sequence[Entry] = ()
    """The steps that make up the race or the crash, each in one entry."""
    background: Sequence[str] = ()
    """The notes that ask for no action, which the default output leaves out."""
    schedule: Schedule
    former: Sequence[FormerIdentity] = ()
    direct_calls: Sequence[DirectCall] = ()
    lost_inserts: frozenset[Use] = frozenset()
    """The innermost lines of the inserts that a crash has lost, if it has lost nothing else, and no input."""
    contention: str = ""
    """How the rows of the test were changed to make the requests compete: ``two users with t.stock set to 1``."""
    regression_test: str = ""
    """The source of a module with a test that fails until this is fixed, if there is one."""
    remedies: Sequence[Remedy] = ()
    """What ``--fencepost-try-fixes`` is to try."""
    refusal: Refusal | None = None
    """Why the database has last refused a statement, if that flag is given and the symptom is an exception."""

    @property
    def has_consequence(self) -> bool:
        """Whether it is an error, or would be one if nothing had lowered its rank."""
        return self.is_harmful or self.evidence is not None

    @property
    def guilty(self) -> Sequence[str]:
        """The endpoints that lack a protection. In a deadlock, either may be the one to change."""
        return [self.guilty_endpoint] if self.guilty_endpoint else self.endpoints

    @property
    def tests(self) -> list[str]:
        return list(dict.fromkeys([self.test, *filter(None, [self.other_test, self.follower_test])]))

    @property
    def is_listed(self) -> bool:
        """Whether it gets a line in the default output even as a note."""
        is_conspicuous = self.symptom.is_harmful or self.is_exception or self.symptom is Symptom.DUPLICATE_ROWS
        return self.evidence is not None or (is_conspicuous and self.rule not in {Rule.LOG, *EXCUSES})

    @property
    def is_harmful(self) -> bool:
        """Whether it fails the run. Otherwise it is a note."""
        return self.rule.rank is Rank.ERROR
