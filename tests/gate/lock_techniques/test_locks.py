"""A lock that a handle holds between calls is recognized by its behavior, and checked with real processes."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.report.keys import key_of
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, RunSettings, Status
from tests.check_files import run_check, run_checks, write_check_file
from tests.gate.lock_techniques import systems

pytestmark = pytest.mark.integration


def check(name):
    technique, part = name.split(maxsplit=1)
    return Check(technique, part, seed=1, effort=0.2)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "names"),
    [
        ("LOCKF", ["interleave leave", "kill enter", "programs former holder"]),
        ("FLOCK_WITH_A_DEADLINE", ["interleave leave"]),
        ("LOCK_FILE", ["kill leave"]),
        ("PID_FILE", ["kill enter"]),
        ("SQLITE_TRANSACTION", ["interleave leave"]),
        ("ADVISORY_LOCK", ["kill leave"]),
        ("LEASE", ["interleave leave", "kill enter", "programs former holder"]),
        ("ASYNC_LOCK_FILE", ["cancel leave"]),
    ],
)
def test_a_correct_lock_passes(system, names, tmp_path):
    results = run_checks(write_check_file(tmp_path, getattr(systems, system)), *map(check, names))
    assert [(result.status, result.message) for result in results] == [(Status.PASSED, "")] * len(names)
    assert all(result.stats.tried_anything for result in results)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "name", "message"),
    [
        ("CHECK_THEN_CREATE", "interleave enter", "let two clients hold the lock at once"),
        ("FLOCK_THAT_DELETES_ITS_FILE", "interleave leave", "let two clients hold the lock at once"),
        ("FLOCK_WHOSE_RETRY_DELETES_ITS_FILE", "interleave enter", "let two clients hold the lock at once"),
        ("FLOCK_THAT_IS_TESTED_AND_THEN_SHARED", "interleave enter", "let two clients hold the lock at once"),
        ("LEASE_WITH_GET_THEN_DELETE", "interleave leave", "leave() checks the key 'lock' and then writes"),
        ("LEASE_THAT_DELETES_ANY_LOCK", "programs former holder", "leave() frees a lock that another client holds"),
        ("LEASE_WITH_SEPARATE_EXPIRY", "kill enter", "enter() leaves a lock that nobody can release if its process is"),
        ("LEASE_THAT_NEVER_EXPIRES", "kill enter", "never expires if its holder is killed after enter()"),
        ("LEASE_WHOSE_RENEWAL_DROPS_THE_EXPIRY", "kill enter", "never expires if its holder is killed after renew()"),
        ("LOCK_FILE_THAT_SHOULD_EXPIRE", "kill enter", "never expires if its holder is killed after enter()"),
        ("FLAG_THAT_NEVER_EXPIRES", "kill enter", "never expires if its holder is killed after enter()"),
        ("SEMAPHORE_THAT_EXPIRES_ONLY_AFTER_A_RELEASE", "kill enter", "never expires if its holder is killed"),
        ("PID_FILE_THAT_STAYS_EMPTY", "kill enter", "enter() leaves a lock that nobody can release"),
        ("RELEASE_THAT_FORGETS_FIRST", "cancel leave", "leave() leaves a lock that nobody can release if its task is"),
        ("FLOCK_THAT_A_CHILD_UNLOCKS", "forks child closes", "a forked child that closes its inherited handle"),
        ("FLOCK_THAT_AN_EXIT_UNLOCKS", "forks child exits", "a forked child that exits"),
    ],
)
def test_an_incorrect_lock_is_found_and_reproduced(system, name, message, tmp_path):
    result = run_check(write_check_file(tmp_path, getattr(systems, system)), check(name))
    assert result.status is Status.FAILED
    assert message in result.message
    assert result.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "operation", "status"),
    [
        ("LEASE_WITH_A_GUARD", "tidy", Status.PASSED),
        ("LEASE_THAT_IS_ENTERED_UNDER_A_GUARD", "enter", Status.PASSED),
        ("LEASE_WITH_A_LASTING_GUARD", "tidy", Status.FAILED),
        ("LEASE_THAT_TIDYING_MOVES", "tidy", Status.FAILED),
    ],
)
def test_a_guard_may_expire_beside_a_holder_that_keeps_its_lock(system, operation, status, tmp_path):
    result = run_check(write_check_file(tmp_path, getattr(systems, system)), check(f"kill {operation}"))
    assert result.status is status, result.message


@pytest.mark.slow
def test_the_other_operations_of_a_file_with_a_lock_are_checked(tmp_path):
    path = write_check_file(tmp_path, systems.FLOCK + systems.RACY_COUNTER)
    result = run_check(path, check("interleave increment"))
    assert result.status is Status.FAILED
    assert result.finding.diagnostic.difference.subject == "count() returned"


def test_the_report_shows_what_a_death_does_and_what_was_not_tried(tmp_path):
    answers, power_cut = run_checks(
        write_check_file(tmp_path, systems.FLOCK), check("answers all"), check("power_cut all")
    )
    assert "  False                after A.enter(), B.enter()" in answers.output
    assert "  True                 after A.enter(), A is killed, B.enter()" in answers.output
    assert (power_cut.status, power_cut.message) == (
        Status.SKIPPED,
        "it cannot check a lock that a handle holds between calls",
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "operation"), [("FLOCK_ON_AN_OPEN_FILE", "enter"), ("COUNTER_IN_AN_OPEN_FILE", "increment")]
)
def test_a_call_that_only_uses_an_open_file_counts_as_raced(system, operation, tmp_path):
    result = run_check(write_check_file(tmp_path, getattr(systems, system)), check(f"interleave {operation}"))
    assert result.status is Status.PASSED
    assert operation in result.disturbed


@pytest.mark.slow
@pytest.mark.parametrize("system", ["BLOCKING_FLOCK", "FLOCK_WITH_AN_ENDLESS_DEADLINE"])
def test_a_lock_that_waits_is_refused_with_a_remedy(system, tmp_path):
    with pytest.raises(ConfigError, match=r"enter\(\) waits while another handle holds the lock; .*blocking=False"):
        run_checks(write_check_file(tmp_path, getattr(systems, system)))


@pytest.mark.slow
@pytest.mark.parametrize(("system", "name"), [("STALE_CACHE", "interleave add"), ("FORGOTTEN_COMMIT", "kill add")])
def test_other_state_in_a_handle_is_still_a_bug(system, name, tmp_path):
    result = run_check(write_check_file(tmp_path, getattr(systems, system)), check(name))
    assert result.status is Status.FAILED
    assert "begin_call()  # stay alive" not in "\n".join(result.reproducer)


def test_a_child_that_only_closes_its_copy_of_a_flock_on_exit_passes(tmp_path):
    result = run_check(write_check_file(tmp_path, systems.FLOCK_THAT_AN_EXIT_CLOSES), check("forks child exits"))
    assert result.status is Status.PASSED
    assert result.stats.tried_anything


def test_the_user_is_warned_of_what_a_lock_leaves_unchecked(tmp_path, capfd):
    run_checks(write_check_file(tmp_path, systems.FLOCK))
    assert "hold a lock" not in capfd.readouterr().err

    effects = "def _send(): pass\nEFFECTS = [_send]\n"
    run_checks(write_check_file(tmp_path, systems.FLOCK + systems.RACY_COUNTER + effects))
    warnings = capfd.readouterr().err
    assert "enter() and leave() hold a lock in the handle, so most techniques skip" in warnings
    assert "are not checked, because enter() and leave() hold a lock" in warnings


@pytest.mark.slow
def test_the_search_for_races_goes_past_an_accepted_one_and_says_how_far(tmp_path):
    path = write_check_file(tmp_path, systems.CHECK_THEN_CREATE)
    races = check("interleave enter")
    first = run_check(path, races)
    assert first.stopped_at_finding

    key = key_of(first.finding.diagnostic, races, tmp_path)
    again = run_check(path, races, RunSettings(accepted=[key], project=str(tmp_path)))
    assert again.message == first.message
    assert not again.stopped_at_finding
    assert {race.workload for race in again.explored if race.is_complete} >= {(("enter",), ("enter",))}


@pytest.mark.slow
@pytest.mark.parametrize("system", ["FLAG_THAT_EXPIRES", "FLAG_BESIDE_A_CACHE", "FLAG_WITH_AN_OPTIONAL_EXPIRY"])
def test_a_flag_is_ordinary_data_unless_it_fails_to_expire_as_it_should(system, tmp_path):
    answers = run_check(write_check_file(tmp_path, getattr(systems, system)), check("answers all"))
    assert answers.status is Status.PASSED
    assert "is killed" not in "\n".join(answers.output)
