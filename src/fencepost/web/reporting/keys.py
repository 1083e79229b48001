"""Identifies a finding from one run to the next."""

from enum import StrEnum
from pathlib import Path
from typing import NamedTuple

from fencepost.base.text import one_line
from fencepost.findings.paths import installed_path, path_within
from fencepost.web.results import Finding, Scenario


class Hazard(StrEnum):
    """The values are public."""

    RACE = "race"
    CRASH = "crash"


class Key(NamedTuple):
    """What stays the same if lines shift, or if another test is the first to reach the code.

    That test decides the endpoint, the scenario and the symptom, so none of these is a part of the key.
    """

    place: str
    """``FILE::FUNCTION``, or the endpoint if no line of the application is involved."""
    subject: str
    hazard: Hazard


def key_of(finding: Finding, root: Path) -> Key:
    location = finding.diagnostic.location
    place = f"{portable_path(location.path, root)}::{location.function}" if location else finding.endpoints[0]
    hazard = Hazard.CRASH if finding.scenario is Scenario.CRASH else Hazard.RACE
    return Key(one_line(place), one_line(finding.subject), hazard)


def portable_path(path: str, root: Path) -> str:
    """Return the same path on any machine, whether the code is installed or runs from a checkout."""
    if installed := installed_path(path):
        return installed
    if relative := path_within(path, root):
        return relative.removeprefix("src/")
    file = Path(path)
    import_root = next((parent for parent in file.parents if not (parent / "__init__.py").exists()), file.parent)
    return str(file.relative_to(import_root))
