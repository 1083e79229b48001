"""Finds the accepted findings whose code has been renamed, moved or extracted since their entry was written.

Such a finding has a new place, so no entry has its key. An entry *follows* it if the two have the same endpoint,
subject and hazard, and the finding is no worse and affects nothing more.

A second bug must still be new. So an entry vouches for each column at each endpoint only once: at its own place if the
finding is still there, and otherwise at one other place. That a finding has left its place is known only if the run has
repeated one of the requests that showed it. A shard may have just the pairs of an endpoint, or just its other races. If
either finding is that of a pair, a shard therefore knows it only if the old function is gone.
"""

import ast
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from fencepost.findings.accepted import AcceptedFinding, Key, Sighting
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.reporting.causes import names_of
from fencepost.web.reporting.reach import Reach


def followed_keys(
    entries: Sequence[AcceptedFinding], found: Mapping[Key, Sequence[Finding]], reach: Reach
) -> dict[AcceptedFinding, set[Key]]:
    """Return the new keys that each entry follows. No key is followed by two."""
    taken = {entry.key for entry in entries}
    followed: dict[AcceptedFinding, set[Key]] = {}
    for entry in sorted(entries, key=lambda each: (len(each.affects), each.key)):  # a wide one must not take all
        vouched_for = _of_same_rank(entry, found.get(entry.key, ()))
        for key, findings in found.items():
            candidates = _of_same_rank(entry, findings)
            if key in taken or not _may_follow(entry, key, candidates, reach):
                continue
            if not any(_overlap(one, other) for one in candidates for other in vouched_for):
                followed.setdefault(entry, set()).add(key)
                taken.add(key)
                vouched_for += candidates
    return followed


def is_renamed(sighting: Sighting, endpoint: str, test: str, reach: Reach) -> bool:
    """Return whether an endpoint of a sighting is gone, and a test shows that this endpoint has taken its place.

    A task, or a function that a test calls, is named after its code. A test may be renamed along with it. A request is
    named after its URL, which a refactoring keeps, so a new URL is a new endpoint.
    """
    kind, _, name_or_url = endpoint.partition(" ")
    if name_or_url.startswith("/"):
        return False
    gone = [name for name in sighting.endpoints if name.startswith(f"{kind} ") and not reach.has_seen(name)]
    in_same_file = [each for each in sighting.tests if each.partition("::")[0] == test.partition("::")[0]]
    return bool(gone) and (test in sighting.tests or any(map(reach.scope.is_gone, in_same_file)))


def _of_same_rank(entry: AcceptedFinding, findings: Sequence[Finding]) -> list[Finding]:
    return [finding for finding in findings if finding.is_harmful != entry.is_note]


def _may_follow(entry: AcceptedFinding, key: Key, findings: Sequence[Finding], reach: Reach) -> bool:
    if (key.subject, key.hazard) != (entry.key.subject, entry.key.hazard):
        return False
    has_pair = entry.sighting.is_pair or any(each.scenario is Scenario.PAIR for each in findings)
    if has_pair and not reach.effort.shard.is_whole and not _is_gone(entry.key.place, reach.scope.root):
        return False
    is_no_worse = all(
        each.symptom.rank >= entry.symptom.rank and each.affects <= set(entry.affects) for each in findings
    )
    return is_no_worse and any(_has_same_origin(entry.sighting, finding, reach) for finding in findings)


def _is_gone(place: str, root: Path) -> bool:
    """Return whether the file of a place such as ``shop/views.py::Cart.add`` is known to lack that function.

    The path may be relative to a directory of imports, such as ``src``. A file that is not found proves nothing.
    """
    path, _, qualified_name = place.partition("::")
    candidates = [Path(directory, path) for directory in (str(root), *sys.path)]
    try:
        module = ast.parse(next(filter(Path.is_file, candidates), root / path).read_bytes())
    except (OSError, SyntaxError, ValueError):
        return False
    definitions = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
    names = {node.name for node in ast.walk(module) if isinstance(node, definitions)}
    return any(name not in names for name in qualified_name.split(".") if name.isidentifier())


def _has_same_origin(sighting: Sighting, finding: Finding, reach: Reach) -> bool:
    for endpoint in finding.endpoints:
        if names_of(endpoint).isdisjoint(sighting.endpoints):
            if is_renamed(sighting, endpoint, finding.test, reach):
                return True
        elif any(reach.has_repeated(test, endpoint) for test in sighting.tests):
            return True
    return False


def _overlap(one: Finding, other: Finding) -> bool:
    return not set(one.endpoints).isdisjoint(other.endpoints) and not one.affects.isdisjoint(other.affects)
