"""Says how the user's options and invariants have shaped a run."""

from collections.abc import Iterator

from fencepost.base.text import counted
from fencepost.web.data.results import Pairs
from fencepost.web.reporting.report import Report, abridged


def rows_on_choices(report: Report) -> Iterator[tuple[str, str]]:
    """Yield a label and a text for each row of the summary."""
    results = report.results
    if report.options.revision is not None:
        yield "changed", _describe_edits(report)
    if results.excluded:
        names = abridged(sorted(results.excluded), verbose=report.options.verbose)
        yield "excluded", f"{counted(len(results.excluded), 'endpoint')}: {names}"
    if results.checked_invariants:
        yield "checked", f"{counted(len(results.checked_invariants), 'invariant')}: {_describe_invariants(report)}"
    if pairs := _describe_pairs(results.pairs):
        yield "pairs", pairs
    if results.is_out_of_time:
        requests = counted(results.unfinished, "request")
        yield "left", f"--fencepost-max-time has run out before the examination of {requests} had ended"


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
        later = " from then on" if edits.unaffected else ""
        return f"since {report.options.revision}, {min(edits.reasons_for_all)}, so any request was examined{later}"
    text = f"only the tests were examined that can reach code which differs from {report.options.revision}"
    if unaffected := edits.unaffected - report.results.endpoints.keys():
        text += f", which leaves out {counted(len(unaffected), 'endpoint')}"
    if unreached := edits.functions - edits.reached:
        text += f"; no writing request runs {abridged(sorted(unreached), verbose=verbose)} in its test"
    return text
