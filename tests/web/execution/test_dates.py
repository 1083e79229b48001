"""A time counts by its value only if the code computes it, however long the runs take."""

import datetime as dt
from types import SimpleNamespace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fencepost.races.observations import Observation, TableRow
from fencepost.races.volatility import Place
from fencepost.schedules.executions import Execution
from fencepost.web.execution.changes import TIME
from fencepost.web.execution.dates import Dates

REQUEST_TIME = 1_700_000_000.25
CATALOG = SimpleNamespace(tables={"lease": SimpleNamespace(stored_columns=("until",))})
RUNS = st.lists(st.tuples(st.floats(0, 1e4), st.floats(0.01, 600), st.floats(0, 1)), min_size=2, max_size=6)
"""The pause before each run, its duration, and the part of that after which it reads the clock."""


def run(seconds, *, started=1_800_000_000, duration=1):
    row = TableRow("lease", (str(dt.datetime.fromtimestamp(seconds, dt.UTC)),))
    return Observation(Execution(), {}, added=(row,), started=started, time=started + duration)


def names_of(dates, runs):
    for each in runs:
        dates.add(each)
    return [dates.respell(Place("lease", "until"), *each.added[0].values * 2) for each in runs]


@settings(max_examples=200)
@given(RUNS, st.booleans(), st.sampled_from([0, 30, 86400]))
def test_a_reading_of_either_clock_plus_a_constant_is_no_date(timings, is_of_database, term):
    runs = []
    started = 1_800_000_000
    for pause, duration, part in timings:
        started += pause
        reading = (started if is_of_database else REQUEST_TIME) + part * duration
        runs.append(run(reading + term, started=started, duration=duration))
        started += duration
    assert set(names_of(Dates(CATALOG), runs)) == {TIME}


def test_times_that_are_further_apart_than_the_runs_took_are_dates():
    names = names_of(Dates(CATALOG), [run(REQUEST_TIME + term) for term in (30, 60, 30.4)])
    assert names == ["2023-11-14 22:13:50", "2023-11-14 22:14:20", "2023-11-14 22:13:50"]


def test_jitter_is_no_date():
    dates = Dates(CATALOG)
    runs = [run(REQUEST_TIME + term) for term in (30, 35, 90)]
    dates.learn(*runs[:2])
    assert set(names_of(dates, runs)) == {TIME}


def test_a_time_that_ignores_the_clock_is_a_date():
    dates = Dates(CATALOG)
    runs = [run(0), run(0)]
    dates.learn_fixed(*runs)
    assert set(names_of(dates, runs)) == {"1970-01-01 00:00:00"}


@pytest.mark.parametrize("pause", [1, 45, 3600])
def test_the_pause_between_the_tests_of_a_pair_makes_no_date_and_hides_none(pause):
    dates = Dates(CATALOG)
    dates.clocks = {REQUEST_TIME, REQUEST_TIME + pause}
    runs = [run(REQUEST_TIME + later, started=REQUEST_TIME + pause) for later in (0, pause, pause + 86400)]
    assert set(names_of(dates, runs[:2])) == {TIME}
    first, second, extended = names_of(dates, runs)
    assert first == second != extended


def test_two_clocks_that_are_frozen_a_month_apart_do_not_hide_a_lost_month():
    month = 30 * 86400
    dates = Dates(CATALOG)
    dates.clocks = {REQUEST_TIME, REQUEST_TIME + month}
    renewed_once, renewed_twice = names_of(dates, [run(REQUEST_TIME + 2 * month), run(REQUEST_TIME + 3 * month)])
    assert renewed_once != renewed_twice
