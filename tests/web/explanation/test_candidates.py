"""A ``help:`` line claims only what the runs support."""

import re
import shutil

import pytest

from tests.web.conftest import PROJECTS, Project

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

ADVICE = {
    "feed": "lock the row of farm_bed with select_for_update() before the read at <last = Feeding",
    "tip": "read farm_load with select_for_update() inside transaction.atomic() at <for load in",
    "add_hive": "unless other code adds such rows on purpose, add a `UniqueConstraint` on farm_hive (label)",
    "add_goat": "make the read of farm_goat at <if Goat",
    "rename": "pass update_fields to the save() at <tank.save()>, which writes back litres and salt unchanged",
    "salt": "read farm_tank with select_for_update() inside transaction.atomic() at <tank = Tank",
    "book": "lock the row of farm_tour with select_for_update() before the read at <if 0 <",
    "measure": "lock the rows of farm_gauge in the same order everywhere",
    "weigh": "make all steps of the request that concern farm_scale atomic",
    "collect": "make all writes of collect() in transaction.atomic(); if the loop at <for code in",
}
"""The start of the advice for each view with a bug. The text of a line stands for its number."""


@pytest.fixture(scope="module")
def outcome(tmp_path_factory):
    return Project(shutil.copytree(PROJECTS / "django_advice", tmp_path_factory.mktemp("advice") / "project")).run()


def errors_of(outcome):
    errors = [each for each in reversed(outcome.report["findings"]) if each["harmful"]]
    return {each["location"]["function"].removesuffix("_one"): each for each in errors}


@pytest.mark.parametrize("view", ADVICE)
def test_the_advice_fits_the_view(outcome, view):
    lines = (outcome.directory / "farm/views.py").read_text().splitlines()
    advice = errors_of(outcome)[view]["help"]
    quoted = re.sub(r"farm/views.py:(\d+)", lambda match: f"<{lines[int(match[1]) - 1].strip()}>", advice)
    assert quoted.startswith(ADVICE[view])
    assert ("--fencepost-try-fixes" in advice) == (view in ("add_goat", "weigh"))


def test_a_cache_table_and_a_row_on_demand_are_no_errors(outcome):
    assert errors_of(outcome).keys() == ADVICE.keys()
    assert outcome.examined >= {"POST /deliver", "POST /complain"}
    notes = outcome.symptoms(harmful=False)
    assert (notes["POST /hire"], "POST /deliver" in notes) == ({"half-done"}, False)


def test_a_tried_fix_also_locks_the_first_stale_read(project):
    outcome = project("django_advice").run("-k", "tip", "--fencepost-try-fixes")
    assert (
        "Load.objects.filter(is_tipped=False).select_for_update()"
        in (outcome.directory / "results/fixes.diff").read_text()
    )
