"""Identifies a finding from one run to the next."""

from pathlib import Path

from fencepost.base.text import one_line
from fencepost.findings.accepted import Hazard, Key, place_of
from fencepost.web.findings import Finding, Scenario


def key_of(finding: Finding, root: Path) -> Key:
    """The first test to reach the code decides the endpoint, the scenario and the symptom, so a key has none."""
    location = finding.diagnostic.location
    place = place_of(location, root) if location else finding.endpoints[0]
    hazard = Hazard.CRASH if finding.scenario is Scenario.CRASH else Hazard.RACE
    return Key(one_line(place), one_line(finding.subject), hazard.value)
