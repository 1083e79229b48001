"""Draws throughput, latency and backlog over time, above a lane for each fault. Each file gets a column."""

from collections.abc import Sequence
from pathlib import Path

from matplotlib import colormaps
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from chaos.fleet.report import Outcome

INK = "#1f3a5f"
ALARM = "#c62828"


def draw(outcomes: Sequence[Outcome], faults: Sequence[str], file: Path) -> None:
    figure = Figure(figsize=(4 + 5 * len(outcomes), 7), layout="constrained")
    ratios = [2, 2, 2, 0.3 * max(1, len(faults))]
    grid = figure.subplots(4, len(outcomes), sharex=True, sharey="row", squeeze=False, height_ratios=ratios)
    for outcome, column in zip(outcomes, grid.T, strict=True):
        _draw_column(outcome, faults, column)
    items = outcomes[0].system.items
    for axes, label in zip(
        grid[:3, 0], (f"{items} delivered\nper second", "latency\nin seconds", "backlog"), strict=True
    ):
        axes.set_ylabel(label)
    for axes in grid[(0, 2), 0]:
        axes.set_ylim(bottom=0)
    figure.savefig(file, dpi=110)


def _draw_column(outcome: Outcome, faults: Sequence[str], column: Sequence[Axes]) -> None:
    throughput, latency, backlog, lanes = column
    seen = outcome.judge.measurements
    title = f"{outcome.label}: {outcome.verdict}, {seen.calls:,} calls, {seen.lock_errors:,} lock errors"
    throughput.set_title(title, loc="left", parse_math=False)
    throughput.stairs(seen.throughput, color=INK, baseline=None)
    backlog.stairs(seen.backlog, color=INK, baseline=None)
    points = [(second, max(seconds, 0.001)) for second, seconds in seen.latencies]
    latency.scatter([x for x, _ in points], [y for _, y in points], s=4, color=INK, linewidths=0, alpha=0.6)
    latency.set_yscale("log")
    latency.yaxis.set_major_formatter("{x:g}")

    for lane, name in enumerate(faults):
        color = colormaps["tab10"](lane % 10)
        spans = [(band.start_s, band.end_s - band.start_s) for band in seen.faults if band.name == name]
        lanes.broken_barh(spans, (lane - 0.4, 0.8), color=color, linewidth=0.8)  # or a kill would be invisible
        for axes in (throughput, latency, backlog):
            axes.broken_barh(spans, (0, 1), transform=axes.get_xaxis_transform(), color=color, alpha=0.1, linewidth=0)
    lanes.set_yticks(range(len(faults)), faults)
    lanes.set_ylim(max(1, len(faults)) - 0.5, -0.5)
    lanes.set_xlabel("seconds")
    for axes in column:
        axes.spines[["top", "right"]].set_visible(False)
        axes.margins(x=0)
        if outcome.judge.problem:
            axes.axvline(outcome.judge.problem.at_ms / 1000, color=ALARM)
