"""Orders the findings, so that the one which is most likely worth a fix comes first."""

from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.rules import Evidence


def importance(finding: Finding) -> tuple[int | str, ...]:
    """Return the sort key of a finding.

    The consequence decides, also among notes. Any user can provoke a race, but a crash must hit a small window.
    """
    location = finding.diagnostic.location
    return (
        not finding.is_harmful,
        not finding.is_listed,
        finding.consequence,
        finding.evidence.rank if finding.evidence else len(Evidence),
        finding.scenario is Scenario.CRASH,
        finding.symptom.rank,
        finding.scenario is not Scenario.TWO_USERS,  # it shows better than a double submit who gets hurt
        finding.scenario.value,
        finding.endpoints[0],
        finding.subject,
        location.line if location else 0,
        finding.test,
        location.function if location else "",
    )
