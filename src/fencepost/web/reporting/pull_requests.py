"""Relates the findings of a run with ``--fencepost-changed`` to the edits."""

from pathlib import PurePath

from fencepost.web.data.findings import Finding
from fencepost.web.data.results import Edits


def is_in_changed_code(finding: Finding, edits: Edits) -> bool:
    """Return whether the line to fix, or a line of the timeline, is in a changed function.

    Only the name of the file counts, since the tests may run an installed copy.
    """
    diagnostic = finding.diagnostic
    locations = [diagnostic.location, finding.stale_read, *(entry.location for entry in finding.short_timeline)]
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
