"""In ``fencepost gate``, the runners share the search, and a check may fail before that has ended."""

import pytest

from tests.cli.helpers import fencepost, written
from tests.corpus.libraries import leased
from tests.gate.queues.support import check_file

pytestmark = pytest.mark.slow

STALE_NACK = "guarantees[stale-nack]"


def run(directory, *arguments):
    """Return the output of a command at a low effort, and what it has written about the queue."""
    done = fencepost(directory, *arguments, "--effort=0.01")
    verdict = written(directory)
    return done, verdict, verdict["queues"][0]


def test_the_result_does_not_depend_on_the_number_of_runners(tmp_path):
    file = check_file(tmp_path, leased.HasNoFence)
    results = []
    for jobs in (1, 3):
        _, verdict, queue = run(tmp_path, "gate", f"{file}::guarantees", "--seed=1", f"-n{jobs}")
        results.append((queue, verdict["failed"], [row["did"] for row in verdict["techniques"]]))
    assert results[0] == results[1]
    assert len(results[0][1]) > 1


def test_the_first_failure_can_end_the_search(tmp_path):
    file = check_file(tmp_path, leased.NackChecksOnlyTheStatus)
    done, verdict, queue = run(tmp_path, "gate", file, "-x")
    assert (done.returncode, verdict["failed"]) == (1, [f"{file.name}::{STALE_NACK}"])
    assert queue["searched"].endswith("until the run ended")


def test_an_accepted_failure_does_not_end_the_search(tmp_path):
    selection = f"{check_file(tmp_path, leased.NackChecksOnlyTheStatus)}::{STALE_NACK}"
    for arguments in (["--accept"], []):
        done, _, queue = run(tmp_path, "gate", selection, *arguments)
        assert done.returncode == 0, done.stdout
        assert "cut short" in queue["searched"]


@pytest.mark.parametrize(
    ("cls", "check"), [(leased.NackChecksOnlyTheStatus, STALE_NACK), (leased.ClaimsInTwoSteps, "interleave[claim]")]
)
def test_a_replay_fails_without_a_search_but_passes_only_after_one(cls, check, tmp_path):
    file = check_file(tmp_path, cls)
    _, first, _ = run(tmp_path, "gate", f"{file}::guarantees", f"{file}::{check}")
    assert first["failed"] == [f"{file.name}::{check}"]

    done, again, queue = run(tmp_path, "replay", "-n1")
    assert (done.returncode, again["failed"]) == (1, first["failed"])
    assert queue["searched"] == "only what the last run has saved"

    check_file(tmp_path, leased.Ordinary)
    done, _, queue = run(tmp_path, "replay")
    assert done.returncode == 0, done.stdout
    assert "cut short" in queue["searched"]


def test_saved_sequences_do_not_hide_that_a_bug_has_moved(tmp_path):
    """The saved calls no longer break the guarantee, and the file has lost a function that some of them call."""
    file = check_file(tmp_path, leased.ExtendsAll)
    _, first, _ = run(tmp_path, "gate", f"{file}::guarantees")
    assert first["failed"]
    check_file(tmp_path, leased.NackChecksOnlyTheStatus, extra="del extend")
    done, verdict, _ = run(tmp_path, "gate", f"{file}::{STALE_NACK}")
    assert done.returncode == 1
    assert verdict["failed"] == [f"{file.name}::{STALE_NACK}", *first["failed"]]  # those stay on record
    assert "internal error" not in done.stdout


def test_a_mistake_that_the_measurement_shows_is_one_error(tmp_path):
    file = check_file(tmp_path, leased.Ordinary, extra="def claim(queue): return None")
    done = fencepost(tmp_path, "gate", file, "-n2")
    assert done.returncode == 2
    assert done.stdout.count("claim() returns nothing after put('a')") == 1


def test_verbose_says_why_handles_are_not_reused(tmp_path):
    file = check_file(tmp_path, leased.TakesOneJobPerHandle)
    done, _, _ = run(tmp_path, "gate", f"{file}::guarantees", "-v")
    assert "handles are not reused, since a used handle does not behave like a new one" in done.stdout


def test_the_check_that_only_counts_the_search_is_not_valid_by_itself(tmp_path):
    file = check_file(tmp_path, leased.NackChecksOnlyTheStatus)
    done, verdict, _ = run(tmp_path, "gate", f"{file}::guarantees[search]")
    assert (done.returncode, verdict["verdict"]) == (2, "unknown")
