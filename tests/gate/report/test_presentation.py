"""What a run adds to a finding: the level, the other checks that found it, and how to reproduce it."""

from dataclasses import replace

import pytest

from fencepost.findings.kinds import Kind, Trigger
from fencepost.findings.styles import plain
from fencepost.gate.report.presentation import FIX_SEQUENTIAL_BUG_FIRST, TRIGGER_NAMES, group_lines, group_notes
from fencepost.gate.results import Reproduction, Result, Status
from tests.gate.report.samples import LOST_UPDATE, PARTIAL_WRITE, found, outcome_of, run_of


def test_a_note_names_the_other_techniques_and_triggers():
    run = run_of(
        found(PARTIAL_WRITE, "kill[a]"),
        found(PARTIAL_WRITE, "kill[b]"),
        found(PARTIAL_WRITE, "mixed[1]"),
        found(replace(PARTIAL_WRITE, trigger=Trigger.CTRL_C), "interrupt[a]"),
        found(replace(PARTIAL_WRITE, trigger=Trigger.IO_ERROR), "syscalls[a]"),
    )
    assert group_notes(run, *run.groups) == ["also found by `interrupt` (Ctrl-C), `mixed` and `syscalls` (I/O error)"]


def test_an_unexplained_race_is_doubted_if_its_file_also_fails_without_any_fault():
    race = replace(LOST_UPDATE, kind=Kind.RACE_CONDITION, location=None)
    run = run_of(
        found(replace(LOST_UPDATE, kind=Kind.WRONG_RESULT, trigger=Trigger.NONE), "replay[1]"),
        found(race, "crowd[1]"),
        found(race, "crowd[2]", file="check_other.py"),
        found(PARTIAL_WRITE, "kill[a]"),
    )
    doubted = [group.best.check.name for group in run.groups if FIX_SEQUENTIAL_BUG_FIRST in group_notes(run, group)]
    assert doubted == ["crowd[1]"]


def test_every_trigger_has_a_name():
    assert set(TRIGGER_NAMES) == set(Trigger)


def test_strict_turns_a_warning_into_an_error():
    run = run_of(found(status=Status.WARNING), strict=True)
    text = plain(group_lines(run, *run.groups))
    assert text.startswith("error[lost-update]: ")
    assert "\n  note: --strict treats this warning as an error\n" in text


def test_a_known_failure_is_brief_unless_verbose():
    run = run_of(found(status=Status.KNOWN))
    assert plain(group_lines(run, *run.groups)).splitlines() == [
        f"known[lost-update]: {LOST_UPDATE.message}",
        "  --> settings.py:17 in Settings.set",
    ]
    assert "process A" in plain(group_lines(run, *run.groups, verbose=True))


@pytest.mark.parametrize(
    ("name", "message", "last_lines"),
    [
        ("kill[a]", "open() raised", ["  reproduce: fencepost gate 'check_settings.py::kill[a]' --seed 1"]),
        ("unjudged", "the model has too many states", ["  file: check_settings.py"]),
        ("unjudged", "check_settings.py:1: SyntaxError", []),
    ],
)
def test_an_error_names_its_file(name, message, last_lines):
    run = run_of(outcome_of(name, Result(Status.ERROR, message)))
    assert plain(group_lines(run, *run.groups)).splitlines() == [f"error: {message}", *last_lines]


def test_a_terminal_wraps_sentences_but_not_commands():
    run = run_of(found())
    lines = plain(group_lines(run, *run.groups, width=60)).splitlines()
    assert lines[:2] == [
        "error[lost-update]: two concurrent calls of set() lose one",
        "                    of the writes",
    ]
    assert lines[-4:] == [
        "  help: hold a lock from the read to the write (fencepost",
        "        explain lost-update)",
        "  reproducer: results/reproduce_settings_lost_update.py",
        "  reproduce: fencepost gate 'check_settings.py::interleave[short]' --seed 1",
    ]


@pytest.mark.parametrize(
    ("reproduction", "detail", "notes"),
    [
        (Reproduction.CONFIRMED, "", []),
        (
            Reproduction.NOT_SHOWN,
            "it printed 2",
            ["  note: the reproducer did not show the bug when Fencepost ran it: it printed 2"],
        ),
        (Reproduction.NOT_RUN, "", ["  note: Fencepost did not run the reproducer"]),
    ],
)
def test_a_finding_says_if_its_reproducer_is_not_confirmed(reproduction, detail, notes):
    run = run_of(found(reproduction=reproduction, reproduction_detail=detail))
    assert plain(group_lines(run, *run.groups)).splitlines()[-2 - len(notes) :] == [
        "  reproducer: results/reproduce_settings_lost_update.py",
        *notes,
        "  reproduce: fencepost gate 'check_settings.py::interleave[short]' --seed 1",
    ]
