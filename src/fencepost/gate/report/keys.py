"""Identifies a finding of the gate from one run to the next."""

from pathlib import Path

from fencepost.findings.accepted import Key, place_of
from fencepost.findings.diagnostics import Diagnostic
from fencepost.findings.kinds import Family, Kind
from fencepost.gate.results import Check


def key_of(diagnostic: Diagnostic, check: Check, project: Path) -> Key:
    if diagnostic.kind.family is Family.WORKER:
        place = check.technique
    else:
        place = place_of(diagnostic.location, project) if diagnostic.location else check.name
    return Key(place, diagnostic.guarantee or diagnostic.kind.value, diagnostic.trigger.name.lower().replace("_", "-"))


def covers(accepted: Key, found: Key) -> bool:
    """Return whether both are the same bug."""
    if (accepted.place, accepted.hazard) != (found.place, found.hazard):
        return False
    return merged_kind(accepted.subject) == merged_kind(found.subject)


def with_general_kinds(key: Key) -> list[Key]:
    """Return this key, and those that the same bug has if its history does not establish the kind."""
    return [key, *(key._replace(subject=kind.value) for kind in Kind if kind.is_general)]


def merged_kind(kind: str) -> str:
    """Both kinds come from acting on a stale read. Which of them shows depends on the scenario."""
    return Kind.LOST_UPDATE if kind == Kind.CHECK_THEN_ACT else kind
