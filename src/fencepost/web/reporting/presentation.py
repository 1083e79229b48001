"""The words that the terminal, the page and the annotations share."""

from collections.abc import Iterator, Sequence

from fencepost.base.text import counted, listed, one_line
from fencepost.findings.accepted import AcceptedEndpoint, PluginEntry
from fencepost.findings.layout import Remark, describe_location, help_remark
from fencepost.web.data.findings import Finding
from fencepost.web.data.obstacles import Blocked
from fencepost.web.data.results import Competition, Fix, Pair, Pairs
from fencepost.web.reporting.causes import Cause, function_of, have_same_key, hazard_of, one_of_each_bug
from fencepost.web.reporting.coverage import COMPETITION_NAMES, EndpointsByReason
from fencepost.web.reporting.fixes import describe_fixes, remarks_on_fix, remarks_on_retests
from fencepost.web.reporting.pull_requests import exposure_of
from fencepost.web.reporting.report import Report, abridged


def remarks_of(report: Report, cause: Cause, finding: Finding, *, verbose: bool) -> list[Remark]:
    """Return the remarks on one part of a cause."""
    notes = [*(finding.background if verbose else ()), *finding.diagnostic.notes]
    others = [name for name in cause.endpoints if name not in finding.endpoints]
    if verbose and others and finding is cause.worst:
        notes.append(f"this finding also concerns {listed(others)}")
    is_known = report.acceptance.accepts(finding) or report.is_old(finding)
    if not is_known and (exposure := exposure_of(finding, report.results.edits)):
        notes.append(exposure)
    if answer := report.answer_of_base(finding):
        notes.append(answer.remark(str(report.options.revision)))
    if remark := report.acceptance.remark_on(finding):
        notes.append(remark)
    if not finding.is_harmful:
        notes.append(f"the rule `{finding.rule.code}` makes this a note: {finding.rule.description}")
    if report.options.strict and not finding.is_harmful:
        notes.append("--fencepost-strict treats notes as errors")
    remarks = [Remark("note", one_line(note)) for note in notes]
    if verbose and finding.evidence:
        remarks.insert(0, Remark("evidence", f"{finding.evidence.code} ({finding.evidence.value})"))
    remarks += remarks_on_retests(report, finding, verbose=verbose)
    return remarks if report.results.fixes.of(finding) else [*remarks, help_remark(finding.diagnostic)]


def _distinction_of(finding: Finding) -> str:
    """Return the words that tell a bug from another one in the same function and table."""
    if finding.stale_read:
        return f"after the read at {describe_location(finding.stale_read)}"
    return f"on {listed(sorted(finding.affects))}"


def remarks_on_other_parts(report: Report, cause: Cause) -> list[Remark]:
    """Name the further errors of a cause, in one remark for each advice that they need."""
    fixes = report.results.fixes
    bugs = one_of_each_bug(filter(report.is_error, cause.findings), fixes.of)
    worst, *others = bugs
    names: dict[Fix | str, list[str]] = {}
    for finding in others:
        name = f"{finding.symptom} of {finding.subject} in a {hazard_of(finding.scenario)}"
        if function_of(finding) != function_of(worst):
            name += f" at {place_of(finding)}"
        if any(have_same_key(finding, each) for each in bugs if each is not finding):
            name += f" {_distinction_of(finding)}"
        names.setdefault(fixes.of(finding) or finding.diagnostic.help, []).append(name)
    remarks: list[Remark] = []
    for advice, each in names.items():
        if advice is fixes.of(worst):
            remarks.insert(0, Remark("also", f"{abridged(each)}, which that fix removes as well"))
        elif isinstance(advice, Fix):
            remarks += [Remark("also", f"{abridged(each)}, with another fix"), *remarks_on_fix(advice)]
        else:
            text = f"{abridged(each)}, for which no fix was found" if report.options.tries_fixes else abridged(each)
            is_shown = advice == worst.diagnostic.help and not fixes.of(worst)
            remarks.append(Remark("also", text if is_shown else f"{text}; {advice}"))
    return remarks + _remarks_on_notes(report, cause)


def _remarks_on_notes(report: Report, cause: Cause) -> list[Remark]:
    """Give the worst note in the functions of an error its line, which it would have had without that error."""
    notes = [finding for finding in cause.parts if not report.is_error(finding)]
    if not notes or not notes[0].is_listed:
        return []
    return [Remark("also", f"a note: {one_line(notes[0].diagnostic.message)}{count_of_others(notes)}")]


def count_of_others(notes: Sequence[Finding]) -> str:
    """Return what follows the first of these notes if it stands for all."""
    return f" (and {counted(len(notes) - 1, 'more note')})" if len(notes) > 1 else ""


def advice_on_obstacles(report: Report) -> str:
    obstacles = [obstacle for endpoint in report.results.endpoints.values() for obstacle in endpoint.obstacles]
    remedies = sorted({obstacle.remedy for obstacle in obstacles if isinstance(obstacle, Blocked)})
    if not remedies:
        return ""
    return "; ".join(
        ["a replay is stopped before it writes a real file, uses the network or starts a program", *remedies]
    )


def dismissals_of(report: Report) -> EndpointsByReason:
    """Return the endpoints, each with its number of outcomes, by the rule that has dismissed them."""
    return {
        f"{rule.code}, {rule.description}": [f"{name} ({count:,})" for name, count in counts.items()]
        for rule, counts in report.coverage.dismissed.items()
    }


def unstaged_pairs(report: Report) -> EndpointsByReason:
    found: dict[str, list[str]] = {}
    for pair, reason in sorted(report.results.pairs.unstaged.items()):
        found.setdefault(reason, []).append(_describe_pair(pair))
    return found


def _describe_pair(pair: Pair) -> str:
    return f"{pair[0]} against {pair[1] if len(pair) > 1 else 'another payload'}"


def skipped_heading(competition: Competition) -> str:
    return f"no race {COMPETITION_NAMES[competition]}"


def place_of(finding: Finding) -> str:
    location = finding.diagnostic.location
    return describe_location(location) if location else one_line(finding.endpoints[0])


def describe_found(report: Report) -> str:
    """Return a phrase such as "2 new findings, 1 accepted, 3 notes"."""
    parts = [counted(len(report.failing), "new finding") if report.failing else "no new findings"]
    if report.old:
        parts.append(f"{len(report.old):,} old (on {report.options.revision}, too)")
    if report.accepted:
        parts.append(f"{len(report.accepted):,} accepted{_remark_on_former_entries(report)}")
    if report.notes:
        parts.append(counted(len(report.notes), "note"))
    return ", ".join(parts)


def describe_settings(report: Report) -> str:
    settings = [f"{name}={value}" for name, value in report.options.settings.items()]
    others = ", ".join(settings) or "otherwise those of the tests (--fencepost-setting adds those of production)"
    return f"PostgreSQL, {others}"


def describe_entry(entry: PluginEntry) -> str:
    if isinstance(entry, AcceptedEndpoint):
        return one_line(f"{entry.endpoint} can now be examined")
    key = entry.key
    endpoints = listed(entry.sighting.endpoints)
    return one_line(f"{endpoints} no longer shows {entry.symptom} of {key.subject} in {key.place}")


def _remark_on_former_entries(report: Report) -> str:
    count = sum(all(map(report.acceptance.is_accepted_for_another, cause.findings)) for cause in report.accepted)
    if count:
        return f" ({count:,} only through a helper shared with another endpoint; --fencepost-accept tells them apart)"
    moved = sum(any(map(report.acceptance.has_moved, cause.findings)) for cause in report.accepted)
    return f" ({moved:,} in code that has moved; --fencepost-accept updates the place)" if moved else ""


def rows_on_choices(report: Report) -> Iterator[tuple[str, str]]:
    """Yield a label and a text for each row of the summary."""
    results = report.results
    if report.options.revision is not None:
        yield "changed", _describe_edits(report)
    if not (shard := report.options.effort.shard).is_whole:
        yield (
            "shard",
            f"{shard}; the other shards have {counted(len(results.elsewhere), 'endpoint')} and their own pairs",
        )
    if results.excluded:
        names = abridged(sorted(results.excluded), verbose=report.options.verbose)
        yield "excluded", f"{counted(len(results.excluded), 'endpoint')}: {names}"
    if results.checked_invariants:
        yield "checked", f"{counted(len(results.checked_invariants), 'invariant')}: {_describe_invariants(report)}"
    if results.edits.is_narrowed and (unchecked := results.excused_invariants.keys() - results.checked_invariants):
        yield (
            "skipped",
            f"the invariants that the affected tests break even without a race: {listed(sorted(unchecked))}",
        )
    yield from _rows_on_second_requests(report)
    if report.options.tries_fixes and report.failing:
        yield "fixes", describe_fixes(report)
    if results.is_out_of_time:
        requests = counted(results.unfinished, "request")
        yield "left", f"--fencepost-max-time has run out before the examination of {requests} had ended"


def _rows_on_second_requests(report: Report) -> Iterator[tuple[str, str]]:
    pairs = report.results.pairs
    is_narrowed = report.results.edits.is_narrowed
    if report.coverage.knows_no_user and not is_narrowed:
        yield "users", "none was recognized, so no two were raced; name their table in the ini option fencepost_users"
    if text := _describe_pairs(pairs):
        yield "pairs", text
    if is_narrowed and pairs.left_out:  # a full run may race these
        names = [_describe_pair(pair) for pair in sorted(pairs.left_out)]
        yield "left out", abridged(names, verbose=report.options.verbose)


def _describe_pairs(pairs: Pairs) -> str:
    if not (pairs.raced or pairs.unstaged or pairs.left_out):
        return ""
    text = f"{len(pairs.raced):,} raced"
    if pairs.unstaged:
        text += f", {len(pairs.unstaged):,} could not be staged"
    if pairs.left_out:
        text += f", {len(pairs.left_out):,} left out (--fencepost-pairs sets the budget)"
    return text


def _describe_invariants(report: Report) -> str:
    results = report.results
    partly = sorted(results.checked_invariants & results.excused_invariants.keys())
    texts = [abridged(sorted(results.checked_invariants), verbose=report.options.verbose)]
    texts += [f"{name} only where it holds without a race ({results.excused_invariants[name]})" for name in partly]
    return "; ".join(texts)


def _describe_edits(report: Report) -> str:
    edits, verbose = report.results.edits, report.options.verbose
    if edits.reasons_for_all:
        later = " from then on" if edits.is_narrowed else ""
        return f"since {report.options.revision}, {min(edits.reasons_for_all)}, so any request was examined{later}"
    if edits.is_idle:
        return f"nothing that differs from {report.options.revision} can affect a request"
    text = f"only the requests were examined that can reach what differs from {report.options.revision}"
    if unaffected := edits.unaffected - report.results.endpoints.keys():
        text += f", which leaves out {counted(len(unaffected), 'endpoint')}"
    if unreached := edits.functions - edits.reached:
        text += f"; no writing request runs {abridged(sorted(unreached), verbose=verbose)} in its test"
    return text
