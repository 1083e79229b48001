"""Says where a long examination has spent its time."""

from collections.abc import Iterator

from fencepost.base.text import listed
from fencepost.web.reporting.report import Report

LONG_EXAMINATION_S = 60
LONG_MIGRATION_S = 20
MAX_ENDPOINTS = 3


def describe_durations(report: Report) -> Iterator[str]:
    """Yield a sentence on the slowest endpoints, and one on the migrations. A short run gets neither."""
    results = report.results
    total_s = sum(results.durations_s.values())
    if total_s >= LONG_EXAMINATION_S:
        slowest = sorted(results.durations_s.items(), key=lambda item: -item[1])[:MAX_ENDPOINTS]
        shares = listed([f"{name} ({seconds / total_s:.0%})" for name, seconds in slowest])
        yield f"of {total_s:,.0f} s in replays, the most went to {shares}; --fencepost-exclude leaves an endpoint out"
    if results.migrations_s >= LONG_MIGRATION_S:
        yield (
            f"creating the tables of the copy took {results.migrations_s:,.0f} s; "
            f"{report.options.command.without_migrations} skips the migrations, but also their own constraints"
        )
