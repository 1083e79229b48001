"""Relates the findings of a run with ``--fencepost-changed`` to the edits."""

from pathlib import PurePath

from fencepost.web.data.findings import Finding
from fencepost.web.data.results import Edits


def is_in_changed_code(finding: Finding, edits: Edits) -> bool:
    """Return whether the line to fix, or a line of the guilty request, is in a changed function.

    Only the name of the file counts, since the tests may run an installed copy.
    """
    is_pair = len(finding.endpoints) > 1
    innocent = [actor for actor, name in enumerate(finding.endpoints) if is_pair and name not in finding.guilty]
    steps = [entry.location for entry in finding.short_timeline if entry.actor not in innocent]
    locations = [finding.diagnostic.location, finding.stale_read, *finding.trail.functions, *steps]
    own = {f"{PurePath(each.path).name}::{each.function.replace('<locals>.', '')}" for each in locations if each}
    return any(PurePath(place).name in own for place in edits.functions)


def exposure_of(finding: Finding, edits: Edits) -> str:
    """Return a sentence that says which request shows a finding in old code, or nothing if that does not apply."""
    if is_in_changed_code(finding, edits):
        return ""
    for test in finding.tests:
        for endpoint in finding.endpoints:
            if edit := edits.links.get((test, endpoint)):
                return f"these lines have not changed, but {endpoint} exposes them since the edit to {edit}"
    return ""
