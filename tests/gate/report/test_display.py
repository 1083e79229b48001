"""Color and progress, for a stream that is a terminal and for one that is not."""

import io
import re

import pytest
from rich.text import Text

from fencepost.findings import display
from fencepost.findings.display import ERASE_LINE, Display, Progress
from fencepost.gate.report.progress import gate_progress, loading_progress, search_progress
from fencepost.gate.report.table import tabulate
from fencepost.gate.report.terminal import report, table_lines
from fencepost.gate.results import Result, Status
from tests.gate.report.samples import ended, found, outcome_of, run_of
from tests.progress import PROGRESS_LINE

COLOR = re.compile(r"\x1b\[[\d;]*m")
HALFWAY = Progress("1 of 2 checks", 0.5, "1 bug")


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.fixture(autouse=True)
def plain_environment(monkeypatch):
    for name in ("NO_COLOR", "FORCE_COLOR", "GITHUB_ACTIONS"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("COLUMNS", "60")


@pytest.mark.parametrize(
    ("stream_type", "variables", "option", "has_color"),
    [
        (Terminal, {}, None, True),
        (Terminal, {"NO_COLOR": "1"}, None, False),
        (Terminal, {"TERM": "dumb"}, None, False),
        (Terminal, {"FORCE_COLOR": "1"}, False, False),
        (io.StringIO, {}, None, False),
        (io.StringIO, {"FORCE_COLOR": "1"}, None, True),
        (io.StringIO, {"FORCE_COLOR": "1", "NO_COLOR": "1"}, None, False),
        (io.StringIO, {"NO_COLOR": "1"}, True, True),
    ],
)
def test_color_follows_the_option_the_environment_and_the_stream(
    stream_type, variables, option, has_color, monkeypatch
):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    stream = stream_type()
    Display(stream, color=option).write(Text("error", "bold red"))
    assert stream.getvalue() == ("\x1b[1;31merror\x1b[0m\n" if has_color else "error\n")


def test_only_a_terminal_decides_the_width():
    assert (Display(Terminal()).width, Display(io.StringIO(), color=True).width) == (60, None)


def test_color_changes_no_character(tmp_path):
    outputs = {color: io.StringIO() for color in (True, False)}
    for color, stream in outputs.items():
        report(run_of(found(), directory=tmp_path), Display(stream, color=color))
    assert "\x1b[1;32m, 'b': 2\x1b[0m" in outputs[True].getvalue()
    assert COLOR.sub("", outputs[True].getvalue()) == outputs[False].getvalue()


def test_text_is_neither_markup_nor_a_command():
    stream = Terminal()
    Display(stream).write(Text("[/red] :smile:", "bold"), Text("  ::error::x \x1b[2J", "bold"))
    assert stream.getvalue() == "\x1b[1m[/red] :smile:\x1b[0m\n  \\x3a:error::x \\x1b[2J\n"


def test_output_replaces_the_progress_bar():
    stream = Terminal()
    terminal = Display(stream)
    terminal.show_progress(HALFWAY)
    terminal.write("warning: x")
    bar, rest = stream.getvalue().split(ERASE_LINE)
    assert re.fullmatch("[━╸╺]{30} 1 of 2 checks; found 1 bug", COLOR.sub("", bar))
    assert rest == "warning: x\n"


def test_the_progress_never_fills_a_line(monkeypatch):
    monkeypatch.setenv("COLUMNS", "14")
    stream = Terminal()
    Display(stream).show_progress(HALFWAY)
    assert COLOR.sub("", stream.getvalue()) == "1 of 2 checks"


def test_a_pipe_gets_a_line_of_progress_only_after_an_interval(monkeypatch):
    stream = io.StringIO()
    pipe = Display(stream)
    pipe.show_progress(HALFWAY)
    monkeypatch.setattr(display, "LOG_PROGRESS_INTERVAL_S", 0)
    pipe.show_progress(HALFWAY)
    assert stream.getvalue() == "1 of 2 checks; found 1 bug\n"


def test_the_progress_counts_bugs_rather_than_failed_checks():
    progress = gate_progress([found(), found(name="threads[1]")], remaining=2, elapsed_s=1, loading_s=0, jobs=1)
    assert (progress.text, progress.fraction, progress.found) == ("2 of 4 checks, after 1 s", 0.5, "1 bug")


@pytest.mark.parametrize("stream_type", [Terminal, io.StringIO])
def test_a_bug_is_announced_once_while_the_run_goes_on(stream_type, monkeypatch):
    monkeypatch.setattr(display, "LOG_PROGRESS_INTERVAL_S", 0)
    stream = stream_type()
    shown = Display(stream)
    outcomes = [found(), found(name="threads[1]")]
    for count in (1, 2):
        shown.show_progress(gate_progress(outcomes[:count], remaining=1, elapsed_s=1, loading_s=0, jobs=1))
    (announcement,) = re.findall("so far: .*", COLOR.sub("", stream.getvalue()))
    assert outcomes[0].result.finding.diagnostic.message in announcement
    assert "Ctrl-C" in announcement


def test_a_warning_is_announced_too():
    warning = found(status=Status.WARNING)
    (headline,) = gate_progress([warning], remaining=1, elapsed_s=1, loading_s=0, jobs=1).headlines.values()
    assert headline.startswith(f"warning: {warning.result.finding.diagnostic.message}")


@pytest.mark.parametrize(
    ("finished", "remaining", "elapsed_s", "text"),
    [
        (4, 20, 280, "4 of 24 checks, after 280 s, probably over 10 min left"),
        (0, 24, 160, "0 of 24 checks, after 160 s, probably over 12 min left"),
        (2, 1, 640, "2 of 3 checks, after 640 s, probably over 3 min left"),
        (0, 24, 129, "0 of 24 checks, after 129 s"),
        (20, 4, 280, "20 of 24 checks, after 280 s"),
        (24, 0, 280, "24 of 24 checks, after 280 s"),
    ],
    ids=["midway", "none has finished", "the last one", "too early", "under a minute", "done"],
)
def test_the_time_left_follows_the_pace_since_the_loading(finished, remaining, elapsed_s, text):
    assert gate_progress([ended()] * finished, remaining, elapsed_s, loading_s=100, jobs=2).text == text


@pytest.mark.parametrize("stream_type", [Terminal, io.StringIO])
def test_a_lower_effort_is_suggested_once_if_five_minutes_are_left(stream_type):
    stream = stream_type()
    shown = Display(stream)
    counts = []
    for elapsed_s in (59, 60, 600):
        shown.show_progress(gate_progress([], remaining=5, elapsed_s=elapsed_s, loading_s=0, jobs=1))
        counts.append(stream.getvalue().count("--effort"))
    assert counts == [0, 1, 1]


def test_the_table_wraps_its_descriptions_in_a_terminal():
    reason = "strace is not installed, or may not trace other processes"
    rows = tabulate([outcome_of("syscalls[a]", Result(Status.SKIPPED, reason))])
    assert [line.plain for line in table_lines(rows, width=64)] == [
        "",
        "check_settings.py",
        "  syscalls  skipped    0.0 s  strace is not installed, or may",
        "                              not trace other processes",
    ]


def test_the_findings_are_printed_even_if_the_results_cannot_be_written(tmp_path):
    (tmp_path / "file").touch()
    stream = io.StringIO()
    with pytest.raises(FileExistsError):
        report(run_of(found(), directory=tmp_path / "file"), Display(stream))
    assert "error[lost-update]" in stream.getvalue()


def test_the_tests_that_compare_output_know_each_line_of_progress():
    kinds = [
        loading_progress(1),
        search_progress({"a.py": 1}, [], 1),
        search_progress({"a.py": 1000, "b.py": 2}, [], 1),
        gate_progress([], remaining=5, elapsed_s=1, loading_s=0, jobs=1),
    ]
    assert [PROGRESS_LINE.sub("", progress.text + "\n") for progress in kinds] == [""] * len(kinds)
