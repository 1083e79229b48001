"""pytest's terminal summary names the tests in which an actor has raised a tolerated refusal."""

import pytest

from tests.races.suites import run_pytest

pytestmark = pytest.mark.slow

TESTS = """
import contextlib
import sqlite3

import pytest

import fencepost


class TakenError(Exception):
    pass


@pytest.fixture
def connect(tmp_path):
    def connect():
        return contextlib.closing(sqlite3.connect(tmp_path / "seats.db", isolation_level=None))

    with fencepost.sqlite(tmp_path / "seats.db"):
        with connect() as db:
            db.execute("CREATE TABLE seat (number INTEGER PRIMARY KEY)")
        yield connect


def race(connect, on_conflict, **options):
    def book():
        with connect() as db:
            if not db.execute("SELECT * FROM seat").fetchall():
                try:
                    db.execute("INSERT INTO seat VALUES (1)")
                except sqlite3.IntegrityError as error:
                    return on_conflict(error)

    return fencepost.race(book, book, **options)


def reraise(error):
    raise error


def translate(error):
    raise TakenError


def test_raised_in_two_races(connect):
    race(connect, reraise)
    race(connect, translate, tolerate=[TakenError])


def test_returned(connect):
    assert race(connect, lambda error: "try again").refusals


def test_with_an_invariant(connect):
    race(connect, reraise, check=lambda: True)


def test_forbidden(connect):
    with pytest.raises(fencepost.RaceFound):
        race(connect, reraise, tolerate=())
"""


@pytest.mark.parametrize("options", [[], ["-p", "xdist.plugin", "-n2"]], ids=["alone", "xdist"])
def test_the_summary_has_one_line_for_each_test(tmp_path, options):
    output, _ = run_pytest(tmp_path, {"test_seats.py": TESTS}, *options)
    assert " 4 passed in " in output, output
    section = output.partition(" refusals that fencepost.race tolerated ")[2].partition("\n=")[0]
    assert section.splitlines()[1:] == [
        "test_seats.py::test_raised_in_two_races: TakenError, unique violation",
        "test_seats.py::test_with_an_invariant: unique violation",
        "an actor raised each of these to its caller; pass tolerate=() to make that a failure",
    ], output
