"""Says how the user's options have narrowed a run."""

from collections.abc import Iterator

from fencepost.base.text import counted
from fencepost.web.reporting.report import Report, abridged


def limits_of(report: Report) -> Iterator[tuple[str, str]]:
    """Yield a label and a text for each row of the summary."""
    results = report.results
    if results.excluded:
        names = abridged(sorted(results.excluded), verbose=report.options.verbose)
        yield "excluded", f"{counted(len(results.excluded), 'endpoint')}: {names}"
    if results.is_out_of_time:
        requests = counted(results.unfinished, "request")
        yield "left", f"--fencepost-max-time has run out before the examination of {requests} had ended"
