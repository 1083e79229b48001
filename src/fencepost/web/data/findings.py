"""A race or a crash that does harm, as an examiner hands it to the reports."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto

from fencepost.findings.diagnostics import Diagnostic, Location
from fencepost.findings.kinds import Symptom
from fencepost.schedules.executions import Schedule
from fencepost.web.data.rules import Rank, Rule


class Scenario(Enum):
    """What happens to a request."""

    DOUBLE_SUBMIT = auto()
    """The same request is made twice at once."""
    TWO_USERS = auto()
    """Two users make it at once."""
    PAIR = auto()
    """It is made at the same time as a different request."""
    EARLY_START = auto()
    """A task that it enqueues starts at once."""
    CRASH = auto()
    """The server process dies in the middle of it, and the client or the queue tries again."""


@dataclass(frozen=True)
class FormerIdentity:
    """What release 0.6 made the key of a finding from. Its accepted entries still apply."""

    location: Location | None
    """The request's first write of the subject."""
    subject: str


@dataclass(frozen=True, kw_only=True)
class Finding:
    symptom: Symptom
    scenario: Scenario
    subject: str
    """The table or the effect that is wrong."""
    affects: frozenset[str]
    """What tells two bugs at one place apart, and is never empty: columns, tables, an invariant or the response."""
    rule: Rule
    endpoints: Sequence[str]
    """That of the request, and for ``Scenario.PAIR`` also that of the other one."""
    test: str
    other_test: str = ""
    """That of the other request of a pair, if it is another one."""
    diagnostic: Diagnostic
    """Its location is in the function to fix, and does not depend on the schedule."""
    schedule: Schedule
    former: FormerIdentity | None = None
    contention: str = ""
    """If the rows of the test were changed so that the requests compete, how: ``two users with t.stock set to 1``."""
    regression_test: str = ""
    """The source of a module with a test that fails until this is fixed, if there is one."""

    @property
    def tests(self) -> list[str]:
        return [self.test, self.other_test] if self.other_test else [self.test]

    @property
    def is_exception(self) -> bool:
        """Whether that is all of its harm."""
        return self.rule is Rule.EXCEPTION

    @property
    def is_harmful(self) -> bool:
        """Whether it is shown by default, and fails the run. Otherwise it is a note."""
        return self.rule.rank is Rank.ERROR
