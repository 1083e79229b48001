"""The parts of ``python -m benchmarks`` that decide what is reported. Nothing is measured here."""

from functools import partial

import pytest

from benchmarks.__main__ import PARTS, parse_options
from benchmarks.errors import BenchmarkError
from benchmarks.parts import overhead, schedules
from benchmarks.parts.overhead import SuiteRun
from benchmarks.rounds import Rounds
from benchmarks.tables import Figure, Table
from benchmarks.workloads.explorers import Exploration
from benchmarks.workloads.race_programs import PROGRAMS

BUGGY = "read, add, write"
CORRECT = "the same with FOR UPDATE"


@pytest.mark.parametrize(
    ("runs", "text"), [([0.5], "0.50"), ([1.0, 9.0, 2.0], "2.00 ±200%"), ([2475, 2500, 2525], "2,500  ±1%")]
)
def test_a_figure_is_the_median_with_half_the_range(runs, text):
    assert str(Figure.of(runs)) == text


def test_a_table_is_aligned_and_names_the_versions():
    table = Table(title="seconds", heading=["tool", "time"], rows=[["a", "1"], ["longer", "12345"]], method="Timed.")
    assert table.render("part", ["x 1.0"]).splitlines() == [
        "part: seconds",
        "",
        "  tool      time",
        "  a            1",
        "  longer   12345",
        "",
        "  Timed. With x 1.0.",
    ]


def test_measurements_take_turns_in_alternating_order():
    calls = []

    def measure(name):
        calls.append(name)
        return len(calls)

    results = Rounds("part", 3).run({("row", name): partial(measure, name) for name in "ab"})
    assert results == {("row", "a"): [1, 4, 5], ("row", "b"): [2, 3, 6]}


def test_a_failed_measurement_is_named():
    def fail():
        raise BenchmarkError("the bug was not found")

    with pytest.raises(BenchmarkError, match=r"^row, column: the bug was not found$"):
        Rounds("part", 1).run({("row", "column"): fail})


def schedules_row(name, ours, theirs):
    results = {
        (name, schedules.FENCEPOST): [Exploration(passed, 3.0) for passed in ours],
        (name, schedules.FRONTRUN): [Exploration(passed, 2.0) for passed in theirs],
    }
    return schedules.row(name, PROGRAMS[name], results)


def test_correct_verdicts_are_compared():
    assert schedules_row(BUGGY, [False], [False]) == [BUGGY, "bug", "3.00", "2.00", "1.50"]


@pytest.mark.parametrize(("name", "passed", "mistake"), [(BUGGY, False, "missed"), (CORRECT, True, "false alarm")])
def test_one_incorrect_verdict_of_the_peer_removes_its_time(name, passed, mistake):
    assert schedules_row(name, [passed], [passed, not passed])[-2:] == [mistake, "-"]


@pytest.mark.parametrize(("name", "passed"), [(BUGGY, False), (CORRECT, True)])
def test_one_incorrect_verdict_of_fencepost_is_an_error(name, passed):
    with pytest.raises(BenchmarkError, match="verdict is incorrect"):
        schedules_row(name, [passed, not passed], [passed])


def test_the_overhead_is_shown_in_seconds_and_as_a_ratio():
    row = overhead.row("shop", [SuiteRun(2.0, 40)], [SuiteRun(5.0, 40, endpoints=3)])
    assert row == ["shop", "40", "3", "2.00", "5.00", "3.00", "2.50"]


def test_runs_with_different_test_results_are_not_compared():
    with pytest.raises(BenchmarkError, match="between 39 and 40 tests passed"):
        overhead.row("shop", [SuiteRun(2.0, 40)], [SuiteRun(1.0, 39, endpoints=3)])


def test_only_examined_endpoints_count():
    report = {"errors": [], "complete": True, "endpoints": {"A": {}, "B": {}}, "not_examined": {"why": ["B"]}}
    assert overhead.examined_endpoints(report) == 1


@pytest.mark.parametrize(("errors", "complete"), [(["nothing was examined"], True), ([], False)])
def test_an_incomplete_examination_is_an_error(errors, complete):
    with pytest.raises(BenchmarkError, match="incomplete"):
        overhead.examined_endpoints({"errors": errors, "complete": complete})


def test_all_parts_run_by_default():
    assert parse_options([]).parts == list(PARTS)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("speed", "unknown part 'speed'"),
        ("--rounds 0", "at least 1"),
        ("--project .", "must be given together"),
        ("schedules --project . --pytest pytest", "applies only to"),
        ("--project missing --pytest pytest", "no such directory: missing"),
    ],
)
def test_invalid_options_are_explained(arguments, message, capsys):
    with pytest.raises(SystemExit, match="2"):
        parse_options(arguments.split())
    assert message in capsys.readouterr().err
