"""What an accepted entry hides, and which runs may call it stale."""

from dataclasses import replace

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.plugin.known import unexpectedly_passing
from fencepost.gate.report.acceptance import Acceptance
from fencepost.gate.results import Status
from tests.gate.report.samples import LOST_UPDATE, ended, found

RACE = replace(LOST_UPDATE, kind=Kind.RACE_CONDITION)


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    (tmp_path / "pyproject.toml").touch()
    monkeypatch.chdir(tmp_path)


def accept(*outcomes):
    acceptance = Acceptance()
    acceptance.update([acceptance.judge(each, each.path, accept_all=True) for each in outcomes], stale=[])


def is_accepted(outcome):
    return Acceptance().judge(outcome, outcome.path).is_accepted


def test_a_general_kind_needs_its_own_entry_unless_it_depends_on_timing():
    accept(found())
    assert is_accepted(found(RACE, "crowd[1]", depends_on_timing=True))
    assert not is_accepted(found(RACE))
    accept(found(RACE))
    assert is_accepted(found(RACE))


def test_an_entry_without_an_effort_keeps_its_meaning():
    accept(found())
    path = Acceptance().path
    path.write_text(path.read_text().replace("effort = 1.0\n", ""))
    assert is_accepted(found(RACE))
    assert not Acceptance().stale_entries([ended(effort=0.5)])
    assert Acceptance().stale_entries([ended()])


@pytest.mark.parametrize("effort", [0.5, 1, 2])
@pytest.mark.parametrize("status", Status)
def test_an_entry_is_stale_only_if_its_check_has_passed_with_as_much_effort(status, effort):
    accept(found(name="crowd[1]", depends_on_timing=True), found())
    stale = Acceptance().stale_entries([ended(name="crowd[1]"), ended(status, effort=effort)])
    assert bool(stale) == (status is Status.PASSED and effort >= 1)


@pytest.mark.parametrize("status", [Status.PASSED, Status.SKIPPED, Status.KNOWN])
def test_a_known_failure_is_gone_only_if_no_check_left_anything_out(status):
    passing = unexpectedly_passing(["check_settings.py::interleave"], [ended(name="interleave[a]"), ended(status)])
    assert bool(passing) == (status is Status.PASSED)
