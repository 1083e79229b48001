"""The notes of a job that a reader may still turn into errors, each with what it takes to explain it again."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from functools import cached_property

from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.jobs import NoteCause, OpenNote
from fencepost.web.data.rules import Rule
from fencepost.web.execution.changes import without_times
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.preparation import resuming
from fencepost.web.scenarios.crashes import HarmfulCrash
from fencepost.web.scenarios.followers import Followers
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.scenarios.readers import Reader
from fencepost.web.triage.harm import Harm


def is_open(harm: Harm) -> bool:
    """Return whether rows are wrong, and nothing has shown or refuted a consequence."""
    return harm.rule in (Rule.NO_EVIDENCE, Rule.LOG) and bool(without_times(harm.extra + harm.missing))


@dataclass(frozen=True)
class Note[HarmfulT: (HarmfulRace, HarmfulCrash)]:
    """A race or a crash that ``is_open``, and its finding."""

    harmful: HarmfulT
    finding: Finding
    explain: Callable[[HarmfulT], Finding]
    """Returns the finding, with any regression test. The testbed must be set."""
    followers: Followers
    """The later requests of its own test, which have shown no harm."""

    @cached_property
    def summary(self) -> OpenNote:
        """What the service needs in order to choose readers."""
        finding = self.finding
        incident = self.harmful.incident
        location = finding.diagnostic.location
        place = f"{location.path}::{location.function}" if location else finding.endpoints[0]
        hazard = "crash" if finding.scenario is Scenario.CRASH else "race"
        requests = [part.replayer.recording for part in incident.parts]
        return OpenNote(
            has_right_row_count=not incident.has_wrong_row_count,
            cause=NoteCause(place, hazard, finding.symptom, finding.subject),
            requests=tuple((each.test, each.endpoint, each.ordinal) for each in requests),
            tables=incident.wrong_tables,
            asked=frozenset({requests[0].endpoint, *(each.recording.endpoint for each in self.followers.replayers)}),
        )

    def escalated_by(self, readers: Iterable[Reader], copy: Copy) -> Finding | None:
        """Return a new finding for the first reader that shows harm, if one does."""
        incident = self.harmful.incident
        failures = (reader.failure_after(incident, self.harmful.run) for reader in readers)
        failure = next(filter(None, failures), None)
        if failure is None:
            return None
        # The place and the regression test must not depend on the rows that were added for the reader.
        run = replace(failure.run, testbed=incident.testbed)
        harmful = replace(self.harmful, harm=failure.harm, run=run, reference=failure.reference)
        with resuming(copy, incident.testbed):
            finding = self.explain(harmful.with_final_rank())
        return replace(finding, diagnostic=failure.run.secrets.conceal_in(finding.diagnostic))
