"""The section at the end of pytest's output."""

from collections.abc import Iterator

from fencepost.report import layout, styles
from fencepost.text import counted
from fencepost.web.results import Results


def summary_lines(results: Results, *, verbose: bool) -> Iterator[str]:
    for finding in sorted(results.findings, key=lambda each: each.symptom.rank):
        if finding.is_harmful or verbose:
            diagnostic = finding.diagnostic
            remarks = [layout.Remark("note", note) for note in (*diagnostic.notes, f"made by {finding.test}")]
            level = layout.Level.ERROR if finding.is_harmful else layout.Level.WARNING
            remarks.append(layout.Remark("help", diagnostic.help))
            yield styles.plain(layout.diagnostic_lines(diagnostic, level, remarks=remarks))
            yield ""
    for name, endpoint in sorted(results.endpoints.items()):
        if not endpoint.examined_requests:
            yield f"not examined: {name} {'; '.join(map(str, endpoint.obstacles)) or 'writes nothing of its own'}"
        elif verbose:
            runs = ", ".join(f"{each.scenario.name} {each.runs}" for each in endpoint.explorations)
            yield f"examined: {name} ({runs}) {'; '.join(map(str, endpoint.obstacles))}"
    yield from sorted(results.caveats)
    examined = sum(bool(endpoint.examined_requests) for endpoint in results.endpoints.values())
    yield f"examined {examined} of {counted(len(results.endpoints), 'endpoint')}"
