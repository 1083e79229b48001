"""Different requests race if their footprints conflict, whichever tests have made them."""

import random
from itertools import combinations
from types import SimpleNamespace
from unittest import mock

import pytest

from fencepost.schedules.footprints import Region
from fencepost.web.data.footprints import Footprint, conflicts_between
from fencepost.web.data.obstacles import Blocked, InternalFailure
from fencepost.web.data.results import pair_of
from fencepost.web.data.translation import Swap
from fencepost.web.data.writes import assigned_columns
from fencepost.web.scenarios.pairs.staging import OWN_LOCKS, _works_alone
from fencepost.web.service import pool as pools
from fencepost.web.service.pool import Pool
from tests.web.scenarios.support import chosen_by, member_with

EXPECTED = {
    ("cancel", "pay"): "although one should get 409",
    ("edit_sign",): "with different payloads, an update of market_sign.",
    ("add_jar", "remove_shelf"): "one fails with IntegrityError on the constraint market_jar_shelf_id_",
    ("open_stand", "stamp_permit"): "locks market_permit and then market_stand",
    ("transfer",): "they deadlock, since they lock rows of market_till in opposite orders",
}
NOTES = {("edit_sign",), ("add_jar", "remove_shelf")}


def views_of(endpoints):
    return tuple(sorted(name.split("/")[1] for name in endpoints))


def check_findings(outcome):
    pairs = [each for each in outcome.report["findings"] if each["harmful"] or each["scenario"] == "pair"]
    messages = {views_of(each["endpoints"]): each["message"] for each in reversed(pairs)}
    assert messages.keys() == EXPECTED.keys()
    assert {views_of(each["endpoints"]) for each in pairs if each["harmful"]} == EXPECTED.keys() - NOTES
    for views, text in EXPECTED.items():
        assert text in messages[views]
    (unstaged,) = outcome.report["pairs"]["not_staged"]
    assert (views_of(unstaged["endpoints"]), unstaged["reason"]) == (("discard", "sell"), OWN_LOCKS)
    assert "pairs:    5 raced, 1 could not be staged" in outcome.summary


@pytest.mark.slow
def test_requests_of_different_tests_race_on_the_same_rows(project):
    outcome = project("django_pairs").run()
    check_findings(outcome)
    (deadlock,) = [each for each in outcome.report["findings"] if "market_permit" in each["message"]]
    assert {line["location"]["function"] for line in deadlock["lines"]} == {"open_stand", "stamp_permit"}
    assert deadlock["reproduce"].endswith("test_other.py::test_stamping test_one.py::test_opening")


@pytest.mark.slow
@pytest.mark.usefixtures("django_on_postgres")
def test_the_tests_may_run_on_postgresql_and_in_different_workers(project):
    check_findings(project("django_pairs").run("-n2", "--dist=loadfile"))


@pytest.mark.slow
def test_the_regression_tests_of_pairs_pass_after_the_fixes(project):
    market = project("django_pairs")
    tests = "paying or canceling or opening or stamping or the_title or color"
    market.keep_regression_tests(market.run("-k", tests, "-o", "fencepost_errors=lost-update"))
    failures, passes = market.run_regression_tests()
    assert (len(failures), passes) == (3, 0)
    market.edit(
        [
            ("market/views.py", "def cancel(", "@transaction.atomic\ndef cancel("),
            ("market/views.py", "Order.objects.get(", "Order.objects.select_for_update().get("),
            ("market/views.py", "Permit.objects.select_for_update().get(", "Permit.objects.get("),
            ("market/views.py", "sign.save()", "sign.save(update_fields=list(request.POST))"),
        ]
    )
    assert market.run_regression_tests() == ([], 3)


@pytest.mark.parametrize("seed", range(20))
def test_each_conflict_is_chosen_once_or_counted(seed, monkeypatch):
    monkeypatch.setattr(pools, "MAX_MEMBERS", 5)
    rng = random.Random(seed)

    def tables():
        return frozenset(rng.sample("abcdef", rng.randint(0, 2)))

    members = [
        member_with(
            str(number), Footprint(read=tables(), inserted=tables(), changed=frozenset((t, "x") for t in tables()))
        )
        for number in range(rng.randint(1, 30))
    ]
    limit = rng.randint(0, 10)
    pool = Pool(limit)
    chosen = chosen_by(pool, members)
    conflicting = {
        pair_of(one.recording.endpoint, other.recording.endpoint)
        for one, other in combinations(members, 2)
        if conflicts_between(one.footprint, other.footprint)
    }
    assert len(set(chosen)) == len(chosen) <= limit
    assert sorted([*chosen, *pool.left_out]) == sorted(conflicting)
    assert not any(member.checkpoint.is_open for member in members)


def test_two_requests_are_paired_although_many_others_lie_between_them():
    footprint = Footprint(read=frozenset("t"), changed=frozenset({("t", "a")}))
    footprints = [footprint, *[Footprint()] * 20, footprint]
    members = [member_with(str(number), each) for number, each in enumerate(footprints)]
    assert chosen_by(Pool(None), members) == [("0", "21")]


def test_two_partners_take_nothing_from_the_budget_and_are_not_counted_as_left_out():
    footprint = Footprint(read=frozenset("t"), changed=frozenset({("t", "a")}))
    members = [member_with(name, footprint, is_partner=name != "edited") for name in ("a", "b", "edited")]
    narrowed = Pool(1)
    assert chosen_by(narrowed, members) == [("a", "edited")]
    assert narrowed.left_out == {("b", "edited")}


def test_a_line_that_saves_a_whole_row_meets_each_writer_that_the_budget_allows():
    def members():
        saver = member_with("saver", Footprint(written_back={("t", "a"): "line", ("t", "b"): "line"}))
        return [saver, *(member_with(column, Footprint(changed=frozenset({("t", column)}))) for column in "ab")]

    assert chosen_by(Pool(None), members()) == [("a", "saver"), ("b", "saver")]
    pool = Pool(1)
    assert (chosen_by(pool, members()), pool.left_out) == ([("a", "saver")], {("b", "saver")})


@pytest.mark.parametrize(("events", "pairs"), [("12", [("hook",)]), ("11", [])])
def test_two_payloads_are_paired_if_they_have_only_some_new_rows_in_common(events, pairs):
    tables = frozenset({"event", "transfer"})
    sought = [frozenset({Region.of("event", id=event), Region.of("transfer", id="1")}) for event in events]
    members = [member_with("hook", Footprint(read=tables, inserted=tables, sought=each)) for each in sought]
    assert chosen_by(Pool(None), members) == pairs


@pytest.mark.parametrize("seed", range(20))
def test_a_swap_permutes_its_values(seed):
    rng = random.Random(seed)
    wanted = dict(zip(rng.sample("abcdefgh", 4), rng.sample("abcdefgh", 4), strict=True))
    swap = Swap({}, {"t.id": wanted})
    values = swap["t.id"]
    assert wanted.items() <= values.items()
    assert sorted(values) == sorted(values.values())
    assert all(swap.inverse["t.id"][new] == old for old, new in values.items())


def test_a_bug_of_fencepost_is_not_taken_for_rows_that_do_not_fit():
    def failing_with(obstacle):
        return SimpleNamespace(run=mock.Mock(side_effect=obstacle), recover=lambda _parts: None)

    assert not _works_alone(failing_with(Blocked("connects to a server")), None, None)
    with pytest.raises(InternalFailure):
        _works_alone(failing_with(InternalFailure("has hit a bug")), None, None)


def test_only_the_set_clause_assigns():
    assert assigned_columns("""UPDATE t SET "a" = 'x = 1 WHERE', b=2 WHERE c = 3""") == {"a", "b"}
