"""Renders ``web.json``. Its keys and values are public, so they are all spelled out here."""

import json
from typing import Any

from fencepost.base.text import one_line
from fencepost.findings.accepted import AcceptedEndpoint, Key, PluginEntry
from fencepost.findings.diagnostics import Diagnostic, Location
from fencepost.findings.locations import location_of
from fencepost.findings.paths import relative_path
from fencepost.web.data.edits import Remedy, SourceEdit
from fencepost.web.data.findings import Finding
from fencepost.web.data.results import Competition, EndpointResult, Exploration, Fix, Fixes, Pair, Pairs
from fencepost.web.data.retests import Bug
from fencepost.web.reporting.causes import key_of
from fencepost.web.reporting.coverage import EndpointsByReason
from fencepost.web.reporting.report import Report
from fencepost.web.reporting.verdict import Status

FILE_NAME = "web.json"

_KEYS_OF_EVERY_RELEASE = frozenset({"status", "complete", "findings", "endpoints", "not_examined", "partly_examined"})


def render(report: Report) -> str:
    results = report.results
    document = {
        "status": report.status.value,
        "complete": report.is_complete,
        "errors": [one_line(problem) for problem in report.problems],
        "strict": report.options.strict,
        "settings": dict(report.options.settings),
        "requests": results.requests,
        "findings": [
            _finding(report, finding) | {"cause": number}
            for number, cause in enumerate(report.causes, start=1)
            for finding in cause.findings
        ],
        "dismissed": {
            rule.code: {one_line(name): count for name, count in counts.items()}
            for rule, counts in report.coverage.dismissed.items()
        },
        "stale": [_entry(entry) for entry in report.acceptance.stale_entries()],
        "endpoints": {one_line(name): _endpoint(endpoint) for name, endpoint in sorted(results.endpoints.items())},
        "not_examined": _reasons(report.coverage.not_examined),
        "partly_examined": _reasons(report.coverage.partly_examined),
        "excluded": sorted(map(one_line, results.excluded)),
        "shard": _shard(report),
        "changed": _edits(report),
        "invariants": sorted(results.checked_invariants),
        "unfinished": results.unfinished,
        "omitted_for_memory": sorted(map(one_line, results.omissions)),
        "skipped": {each.value: _reasons(report.coverage.skipped.get(each, {})) for each in Competition},
        "pairs": _pairs(results.pairs),
        "caveats": sorted(map(one_line, results.caveats)),
    }
    return json.dumps(document, indent=1) + "\n"


def is_green(text: str) -> bool:
    return is_report(text) and json.loads(text)["status"] == Status.PASSED


def is_report(text: str) -> bool:
    """Return whether any release has rendered this text."""
    try:
        document = json.loads(text)
    except ValueError:
        return False
    return isinstance(document, dict) and document.keys() >= _KEYS_OF_EVERY_RELEASE


def _shard(report: Report) -> dict[str, Any] | None:
    shard = report.options.effort.shard
    if shard.is_whole:
        return None
    return {"number": shard.number, "count": shard.count, "elsewhere": sorted(map(one_line, report.results.elsewhere))}


def _finding(report: Report, finding: Finding) -> dict[str, Any]:
    file = report.regression_file_of(finding)
    return {
        "symptom": finding.symptom.value,
        "scenario": finding.scenario.name.lower(),
        "contest": one_line(finding.contention) or None,
        "subject": one_line(finding.subject),
        "affects": sorted(finding.affects),
        "harmful": finding.is_harmful,
        "rule": finding.rule.code,
        "evidence": finding.evidence.code if finding.evidence else None,
        "accepted": report.acceptance.accepts(finding),
        "old": report.is_old(finding),
        "key": _key(key_of(finding, report.scope.root)),
        "endpoints": [one_line(name) for name in finding.endpoints],
        "test": one_line(finding.test),
        "other_test": one_line(finding.other_test) or None,
        **_diagnostic(finding.diagnostic.printable()),
        "notes": [one_line(note) for note in (*finding.background, *finding.diagnostic.notes)],
        "reproduce": one_line(report.rerun_command(finding)),
        "regression_test": relative_path(file.path) if file else None,
        **(_retests(report.results.fixes, finding) if report.options.tries_fixes else {}),
    }


def _retests(fixes: Fixes, finding: Finding) -> dict[str, Any]:
    fix = fixes.of(finding)
    rejections = fixes.rejected.get(Bug.of(finding), ())
    return {
        "fix": _fix(fix) if fix else None,
        "rejected_fixes": [{"edits": _remedy(each.edits), "reason": one_line(each.reason)} for each in rejections],
    }


def _fix(fix: Fix) -> dict[str, Any]:
    return {
        "edits": _remedy(fix.edits),
        "together_with": _remedy(fix.together_with),
        "complete": fix.is_complete,
        "explorations": [_exploration(each) for each in fix.explorations],
        "exceptions": list(fix.exceptions),
        "notes": list(fix.notes),
        "left_out": [one_line(name) for name in fix.left_out],
    }


def _remedy(remedy: Remedy) -> list[dict[str, Any]]:
    return [
        {
            "location": _location(location_of(edit.site)) if isinstance(edit, SourceEdit) else None,
            "instruction": one_line(edit.instruction),
        }
        for edit in remedy
    ]


def _diagnostic(diagnostic: Diagnostic) -> dict[str, Any]:
    return {
        "kind": diagnostic.kind.value,
        "message": diagnostic.message,
        "location": _location(diagnostic.location),
        "lines": [{"location": _location(each.location), "label": each.label} for each in diagnostic.excerpts],
        "actors": [one_line(actor) for actor in diagnostic.actors],
        "timeline": [
            {"actor": entry.actor, "text": entry.text, "location": _location(entry.location)}
            for entry in diagnostic.timeline
        ],
        "difference": str(diagnostic.difference) if diagnostic.difference else None,
        "help": diagnostic.help,
    }


def _location(location: Location | None) -> dict[str, Any] | None:
    if location is None:
        return None
    return {"file": relative_path(location.path), "line": location.line, "function": location.function}


def _edits(report: Report) -> dict[str, Any] | None:
    if report.options.revision is None:
        return None
    edits = report.results.edits
    return {
        "revision": report.options.revision,
        "reasons_for_all": sorted(edits.reasons_for_all),
        "unaffected": sorted(map(one_line, edits.unaffected - report.results.endpoints.keys())),
        "unreached": sorted(edits.functions - edits.reached),
    }


def _pairs(pairs: Pairs) -> dict[str, Any]:
    def names(pair: Pair) -> list[str]:
        return [one_line(name) for name in pair]

    return {
        "raced": [names(pair) for pair in sorted(pairs.raced)],
        "not_staged": [
            {"endpoints": names(pair), "reason": one_line(why)} for pair, why in sorted(pairs.unstaged.items())
        ],
        "left_out": [names(pair) for pair in sorted(pairs.left_out)],
    }


def _key(key: Key) -> dict[str, str]:
    return {"place": key.place, "subject": key.subject, "hazard": key.hazard}


def _entry(entry: PluginEntry) -> dict[str, Any]:
    common = {"endpoints": list(entry.sighting.endpoints), "test": entry.sighting.tests[0], "reason": entry.reason}
    if isinstance(entry, AcceptedEndpoint):
        return {"key": None, "symptom": None, **common}
    return {"key": _key(entry.key), "symptom": entry.symptom.value, **common}


def _endpoint(endpoint: EndpointResult) -> dict[str, Any]:
    return {
        "writing_requests": endpoint.writing_requests,
        "examined_requests": endpoint.examined_requests,
        "explorations": [_exploration(each) for each in endpoint.explorations],
        "obstacles": [one_line(obstacle.text) for obstacle in endpoint.obstacles],
    }


def _exploration(exploration: Exploration) -> dict[str, Any]:
    return {
        "scenario": exploration.scenario.name.lower(),
        "runs": exploration.runs,
        "complete": exploration.is_complete,
        "preemption_bound": exploration.preemption_bound,
        "covers_windows": exploration.covers_windows,
        "polled": exploration.has_polled,
    }


def _reasons(reasons: EndpointsByReason) -> dict[str, list[str]]:
    return {one_line(reason): [one_line(name) for name in names] for reason, names in reasons.items()}
