"""Identifies a finding from one run to the next."""

from pathlib import Path

from fencepost.base.text import one_line
from fencepost.findings.accepted import Hazard, Key, place_of
from fencepost.findings.diagnostics import Location
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.recordings import without_operation


def key_of(finding: Finding, root: Path) -> Key:
    """The first test to reach the code decides the endpoint, the scenario and the symptom, so a key has none."""
    return _key(finding, finding.diagnostic.location, finding.endpoints[0], finding.subject, root)


def former_key_of(finding: Finding, root: Path) -> Key:
    """Return the key that release 0.6 gave to a finding. It is the same for all that write through one helper."""
    if finding.former is None:
        return key_of(finding, root)
    return _key(finding, finding.former.location, without_operation(finding.endpoints[0]), finding.former.subject, root)


def hazard_of(scenario: Scenario) -> Hazard:
    return Hazard.CRASH if scenario is Scenario.CRASH else Hazard.RACE


def names_of(endpoint: str) -> set[str]:
    """Return those by which an entry may name it. Release 0.6 has left out the operation."""
    return {one_line(endpoint), one_line(without_operation(endpoint))}


def _key(finding: Finding, location: Location | None, endpoint: str, subject: str, root: Path) -> Key:
    place = place_of(location, root) if location else endpoint
    return Key(one_line(place), one_line(subject), hazard_of(finding.scenario).value)
