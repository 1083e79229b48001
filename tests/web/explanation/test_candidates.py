"""A ``help:`` line claims only what the runs support."""

import re
import shutil

import pytest

from tests.web.conftest import PROJECTS, Project

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

ADVICE = {
    "feed": "at <bed = Bed.objects.get(pk=1)>, add `.select_for_update()` after `Bed.objects`; with that, a replay",
    "tip": "at <def tip(request):>, put `@transaction.atomic` directly above `def tip`; at <for load in",
    "add_hive": "unless other code adds such rows on purpose, add a `UniqueConstraint` on farm_hive (label)",
    "add_goat": "make the read of farm_goat at <if Goat",
    "rename": "pass update_fields to the save() at <tank.save()>, which writes back litres and salt unchanged",
    "salt": "at <def salt(request):>, put `@transaction.atomic` directly above `def salt`; at <tank = Tank",
    "book": "at <tour = Tour.objects.get(pk=1)>, add `.select_for_update()` after `Tour.objects`",
    "measure": "lock the rows of farm_gauge in the same order everywhere",
    "weigh": "at <def weigh(request):>, put `@transaction.atomic` directly above `def weigh`; at <crate = Crate",
    "collect": "make all writes of collect() in transaction.atomic(); if the loop at <for code in",
}
"""The start of the advice for each view with a bug. The text of a line stands for its number."""


@pytest.fixture(scope="module")
def outcome(tmp_path_factory):
    return Project(shutil.copytree(PROJECTS / "django_advice", tmp_path_factory.mktemp("advice") / "project")).run()


def errors_of(outcome):
    errors = [each for each in reversed(outcome.report["findings"]) if each["harmful"]]
    return {each["location"]["function"]: each for each in errors}


@pytest.mark.parametrize("view", ADVICE)
def test_the_advice_fits_the_view(outcome, view):
    lines = (outcome.directory / "farm/views.py").read_text().splitlines()
    advice = errors_of(outcome)[view]["help"]
    quoted = re.sub(r"farm/views.py:(\d+)", lambda match: f"<{lines[int(match[1]) - 1].strip()}>", advice)
    assert quoted.startswith(ADVICE[view])
    assert ("--fencepost-try-fixes" in advice) == (view == "add_goat")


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


def test_no_lock_is_advised_that_leaves_a_count_stale(project):
    outcome = project("django_advice").run("-k", "book", "--fencepost-setting=isolation_level=REPEATABLE READ")
    assert errors_of(outcome)["book"]["help"].startswith("make the read of farm_guest at")


def test_the_advised_lock_does_not_deadlock_with_the_insert_of_a_child(project):
    kitchen = project("flask_kitchen")
    advice = errors_of(kitchen.run("-k", "serve"))["serve"]["help"]
    lock, query = re.search(r"add `(.*?)` after `(.*?)\(\.\.\.\)`;", advice).groups()
    assert (query, "key_share=True" in lock) == ("db.select(...).filter_by", True)
    kitchen.edit([("kitchen.py", "filter_by(id=key)", f"filter_by(id=key){lock}")])
    assert kitchen.run("-k", "serve").exit_status == 0


def test_the_stale_list_of_a_loop_is_blamed_even_if_its_helper_hides_that(outcome):
    assert errors_of(outcome)["tip"]["location"]["function"] == "tip"
