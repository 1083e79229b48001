"""The usual mistakes in a call of ``race``, which are caught before it needs a database."""

import asyncio
import subprocess
import sys

import pytest

import fencepost
from fencepost.races.pins import format_schedule, parse_schedule


def actor():
    return True


def redeem(who):
    return who


def generator():
    yield


async def coroutine_function():
    return True


@pytest.mark.parametrize(
    ("actors", "message"),
    [
        ([], "needs two or three actors, not 0"),
        ([actor], r"not 1: to race f with itself, write race\(f, f\)"),
        ([actor] * 4, "takes two or three actors, not 4"),
        ([[actor, actor]], r"write race\(\*actors\)"),
        ([actor, redeem("bob")], "actor B is 'bob', not a function: pass `lambda"),
        ([redeem, actor], r"actor A has the parameters \(who\): pass `lambda"),
        ([actor, generator], "actor B is a generator function"),
    ],
)
def test_bad_actors(actors, message):
    with pytest.raises(TypeError, match=message):
        fencepost.race(*actors)


def test_coroutines_in_place_of_their_functions_cause_no_second_warning():
    coroutines = [coroutine_function(), coroutine_function()]
    with pytest.raises(TypeError, match="actor A is a coroutine, not a function"):
        fencepost.race(*coroutines)
    assert [coroutine.cr_frame for coroutine in coroutines] == [None, None]


@pytest.mark.parametrize(
    ("options", "error", "message"),
    [
        ({"check": False}, TypeError, "check is False, not a function"),
        ({"loop": "main"}, TypeError, "loop must be an event loop"),
        ({"check": generator}, TypeError, "check is a generator function"),
        ({"check": redeem}, TypeError, "it must take nothing, or the results of all 2 actors"),
        ({"reset": redeem}, TypeError, "reset has the parameters"),
        ({"retry": actor, "check": actor}, TypeError, "retry goes with one actor and a check"),
        ({"tolerate": "deadlock"}, TypeError, "tolerate must be a list"),
        ({"tolerate": ValueError}, TypeError, "tolerate must be a list"),
        ({"tolerate": [ValueError()]}, TypeError, "tolerate must be a list"),
        ({"budget": 0}, ValueError, "budget must be at least 1, not 0"),
        ({"budget": 1.5}, TypeError, "budget must be an integer"),
        ({"max_preemptions": -1}, ValueError, "max_preemptions must be at least 0"),
        *[({"schedule": text}, ValueError, "letters A, B as") for text in ("", "ABC", "abba", "A0", "A B", [0, 1])],
    ],
)
def test_bad_options(options, error, message):
    with pytest.raises(error, match=message):
        fencepost.race(actor, actor, **options)


def test_the_loop_must_run_in_another_thread():
    async def race_on_own_loop():
        fencepost.race(actor, actor, loop=asyncio.get_running_loop())

    with asyncio.Runner() as runner:
        with pytest.raises(ValueError, match="loop is not running"):
            fencepost.race(actor, actor, loop=runner.get_loop())
        with pytest.raises(ValueError, match="loop runs in this thread"):
            runner.run(race_on_own_loop())


def test_without_a_database_there_is_no_verdict():
    with pytest.raises(fencepost.Inconclusive, match="has no database: use the fixture fencepost_postgres") as raised:
        fencepost.race(actor, actor)
    assert not isinstance(raised.value, AssertionError)


@pytest.mark.parametrize(("schedule", "text"), [((0, 1, 1, 0), "ABBA"), ((2,) * 12 + (0,) * 4 + (1,) * 5, "C12AAAAB5")])
def test_a_schedule_is_read_as_it_is_printed(schedule, text):
    assert format_schedule(schedule) == text
    assert parse_schedule(text, 3) == schedule


def test_the_package_imports_races_only_when_they_are_used():
    code = "import sys, fencepost; print([name for name in sys.modules if '.races' in name or '.schedules' in name])"
    assert subprocess.check_output([sys.executable, "-c", code], text=True) == "[]\n"  # noqa: S603


def test_every_public_name_can_be_found():
    assert set(fencepost.__all__) <= set(dir(fencepost))
    assert all(callable(getattr(fencepost, name)) for name in fencepost.__all__)
    assert not hasattr(fencepost, "rcae")
