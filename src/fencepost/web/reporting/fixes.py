"""Says what ``--fencepost-try-fixes`` has tried, and renders ``fixes.diff``."""

import difflib
from collections.abc import Iterator

from fencepost.base.text import counted
from fencepost.findings.layout import Remark
from fencepost.findings.paths import relative_path
from fencepost.web.data.edits import Edit, Remedy, SourceEdit, UniqueConstraint, edited_files, lines_of
from fencepost.web.data.findings import Finding, Scenario
from fencepost.web.data.results import Fix
from fencepost.web.data.retests import Bug
from fencepost.web.reporting.report import Report, abridged

FILE_NAME = "fixes.diff"

_HEAD = "# The fixes that Fencepost has tried. Review them, and apply them with patch -p1.\n"


def render(report: Report) -> str:
    edits = report.results.fixes.edits
    lines = [_HEAD, *(f"# Also {edit.instruction}.\n" for edit in edits if isinstance(edit, UniqueConstraint))]
    for file in edited_files(edits):
        name = relative_path(file.path)
        lines += difflib.unified_diff(lines_of(file.before), lines_of(file.after), f"a/{name}", f"b/{name}")
    return "".join(line if line.endswith("\n") else f"{line}\n\\ No newline at end of file\n" for line in lines)


def is_report(text: str) -> bool:
    return text.startswith(_HEAD)


def describe_edit(edit: Edit) -> str:
    return f"{_place_of(edit)}: {edit.instruction}" if isinstance(edit, SourceEdit) else edit.instruction


def describe_fixes(report: Report) -> str:
    """Return the row of the summary."""
    fixes = report.results.fixes
    fixed = sum(all(map(fixes.of, filter(report.is_error, cause.findings))) for cause in report.failing)
    text = f"tried edits remove {fixed:,} of {counted(len(report.failing), 'new finding')}"
    if any(fix.exceptions for fix in fixes.found.values()):
        text += ", but leave an exception to handle"
    return f"{text}; see {relative_path(report.options.directory / FILE_NAME)}" if fixes.edits else text


def remarks_on_retests(report: Report, finding: Finding, *, verbose: bool) -> list[Remark]:
    if fix := report.results.fixes.of(finding):
        return list(remarks_on_fix(fix))
    if not (report.options.tries_fixes and finding.is_harmful):
        return []
    rejections = report.results.fixes.rejected.get(Bug.of(finding))
    if rejections is None:
        return [Remark("tried", "nothing, because the run has ended first, or could not keep this request")]
    if not rejections:
        return [Remark("tried", "nothing, because none of the usual remedies fits this code")]
    summary = Remark("tried", f"{counted(len(rejections), 'change')}, but no remedy has worked")
    details = [Remark("rejected", f"{_describe_remedy(each.edits)}; with that, {each.reason}") for each in rejections]
    return [summary, *details] if verbose else [summary]


def remarks_on_fix(fix: Fix) -> Iterator[Remark]:
    yield from (Remark("fix", describe_edit(edit)) for edit in fix.edits)
    yield from (Remark("fix", f"also handle this exception, which was not tried: {each}") for each in fix.exceptions)
    crashes = sum(each.runs for each in fix.explorations if each.scenario is Scenario.CRASH)
    schedules = sum(each.runs for each in fix.explorations) - crashes
    runs = counted(schedules, "schedule") + (f" and {counted(crashes, 'crash point')}" if crashes else "")
    others = list(dict.fromkeys(map(_place_of, fix.together_with)))
    subject = f"with this fix and the edits at {abridged(others)}" if others else "with this fix"
    exception = " but that exception" if fix.exceptions else ""
    bound = "" if fix.is_complete else "; the search was bounded (--fencepost-budget)"
    yield Remark("tried", f"{subject}, {runs} show neither this error nor a new one{exception}{bound}")
    yield from (Remark("note", f"the fix brings a new note: {each}") for each in fix.notes)
    caveats = dict.fromkeys(each for edit in fix.edits for each in edit.caveats)
    yield from (Remark("note", caveat) for caveat in caveats)
    if fix.left_out:
        yield Remark("note", f"the fix was not tried with all requests to {abridged(fix.left_out)}")


def _describe_remedy(remedy: Remedy) -> str:
    return "; ".join(map(describe_edit, remedy))


def _place_of(edit: Edit) -> str:
    return f"{relative_path(edit.site.path)}:{edit.site.line}" if isinstance(edit, SourceEdit) else edit.table
