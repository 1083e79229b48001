"""An edit and a deletion are both accepted, although each gets the other refused in a serial run."""

from dataclasses import replace

import pytest

from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Scenario
from fencepost.web.execution.changes import NULL, TIME
from fencepost.web.triage.evidence import proof_of_race
from fencepost.web.triage.harm import Harm
from tests.web.triage.samples import baseline_of, deleted, inserted, part_of, run_of, updated

RENAME = updated("song.title", "first round", "canon")
DELETION = [deleted("song"), deleted("verse")]
FEE = replace(inserted("fee", cents="500"), numbers=frozenset({"cents"}))


def is_error(edits, deletion=DELETION, *, outcome=None, deleter=0):
    """Judge a race that ends with the ``outcome``, or else with the deletion."""
    order = 1 if deleter == 0 else -1
    parts = [part_of("/songs/first-round"), part_of("/songs/first-round", "title=canon&status=final")]
    alone = [run_of([204], *deletion), run_of([200], *edits)]
    serial = [run_of([204, 404][::order], *deletion), run_of([404, 200][::order], *edits)]
    baseline = baseline_of(alone[::order], serial[::order], parts[::order])
    race = run_of([204, 200][::order], *(outcome or deletion))
    return proof_of_race(Harm(Symptom.ACCEPTED_TWICE, "song"), race, baseline, Scenario.PAIR) is not None


@pytest.mark.parametrize("deleter", [0, 1])
@pytest.mark.parametrize(
    ("edits", "deletion"),
    [
        ([RENAME], DELETION),
        ([RENAME, updated("song.edited_at", NULL, TIME)], DELETION),
        ([RENAME, inserted("history", text="renamed")], DELETION),
        ([RENAME], [*DELETION, updated("book.songs", "3", "2")]),
    ],
    ids=["only the name", "with a time", "with a history", "the deletion is counted"],
)
def test_a_new_name_that_vanishes_with_its_row_is_a_note(edits, deletion, deleter):
    assert not is_error(edits, deletion, deleter=deleter)


@pytest.mark.parametrize(
    "edits",
    [
        [updated("song.is_signed", "f", "t")],
        [updated("song.status", "draft", "final")],
        [RENAME, updated("song.is_published", "f", "t")],
        [RENAME, updated("song.royalties", "0", "70")],
        [RENAME, FEE],
    ],
    ids=["a decision", "a typed status", "a name and a decision", "a name and an amount", "a name for a fee"],
)
def test_a_state_or_an_amount_that_vanishes_is_an_error(edits):
    assert is_error(edits)


def test_a_row_that_survives_its_deletion_under_a_new_name_is_an_error():
    assert is_error([RENAME], outcome=[RENAME, deleted("verse")])
