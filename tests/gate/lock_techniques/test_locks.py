"""A lock that a handle holds between calls is recognized by its behavior, and checked with real processes."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.report.keys import key_of
from fencepost.gate.runner import Check, RunSettings
from tests.check_files import run_check, run_checks, write_check_file
from tests.corpus import CORPUS, source_of
from tests.gate.techniques.support import replace_once

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("name", "old", "new"), [("flock", " | fcntl.LOCK_NB", ""), ("flock_with_a_deadline", "+ 0", "+ float('inf')")]
)
def test_a_lock_that_waits_is_refused_with_a_remedy(name, old, new, tmp_path):
    with pytest.raises(ConfigError, match=r"enter\(\) waits while another handle holds the lock; .*blocking=False"):
        run_checks(write_check_file(tmp_path, replace_once(source_of(f"locks/{name}"), old, new)))


def test_the_user_is_warned_of_what_a_lock_leaves_unchecked(tmp_path, capfd):
    run_checks(CORPUS / "locks/flock.py")
    assert "hold a lock" not in capfd.readouterr().err

    effects = "def _send(): pass\nEFFECTS = [_send]\n"
    run_checks(write_check_file(tmp_path, source_of("locks/flock_with_a_racy_counter") + effects))
    warnings = capfd.readouterr().err
    assert "enter() and leave() hold a lock in the handle, so most techniques skip" in warnings
    assert "are not checked, because enter() and leave() hold a lock" in warnings


def test_the_search_for_races_goes_past_an_accepted_one_and_says_how_far(tmp_path):
    path = write_check_file(tmp_path, source_of("locks/lock_file_check_then_create"))
    races = Check("interleave", "enter", seed=1, effort=0.2)
    first = run_check(path, races)
    assert first.stopped_at_finding

    key = key_of(first.finding.diagnostic, races, tmp_path)
    again = run_check(path, races, RunSettings(accepted=[key], project=str(tmp_path)))
    assert again.message == first.message
    assert not again.stopped_at_finding
    assert {race.workload for race in again.explored if race.is_complete} >= {(("enter",), ("enter",))}
