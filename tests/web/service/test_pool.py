"""The pairs of a narrowed run. ``scenarios/test_pairs.py`` has those of a full one."""

import pytest

from fencepost.web.data.footprints import Footprint
from fencepost.web.service.pool import MAX_MEMBERS, Pool
from tests.web.scenarios.support import chosen_by, member_with


def partner(column, value="typed", **details):
    footprint = Footprint(changed=frozenset({("t", column)}), new_values={("t", column): value}, **details)
    member = member_with(column, footprint, is_partner=True)
    member.recording.typed_words = frozenset({"typed", "12"})
    return member


def texts(count, **details):
    return [partner(f"text{number}", **details) for number in range(count)]


def saver(partners, endpoint="edited"):
    """Return an affected request that writes back the columns of all partners."""
    columns = [column for each in partners for column in each.footprint.changed]
    return member_with(endpoint, Footprint(written_back=dict.fromkeys(columns, endpoint)))


@pytest.mark.parametrize(("limit", "expected"), [(1, ["worth"]), (2, ["worth", "verdict"])])
def test_an_amount_comes_before_a_decision_and_that_before_what_was_typed(limit, expected):
    partners = [*texts(3), partner("shoe_size", "12"), partner("verdict", "paid"), partner("worth", "90")]
    pool = Pool(limit)
    assert chosen_by(pool, [*partners, saver(partners)]) == [("edited", each) for each in expected]
    assert len(pool.left_out) == len(partners) - limit


def test_two_affected_endpoints_meet_each_partner_whose_column_they_set():
    partners = texts(20)
    pool = Pool(None)
    assert len(chosen_by(pool, [*partners, saver(partners), saver(partners, "other")])) == 40


def test_a_partner_that_only_shares_tables_adds_nothing_to_the_budget_unless_it_locks():
    read = frozenset("t")
    partners = [*texts(20, read=read), partner("with_lock", read=read, locked=read)]
    pool = Pool(None)
    chosen = chosen_by(pool, [*partners, member_with("edited", Footprint(read=read, changed=frozenset({("t", "a")})))])
    assert chosen[0] == ("edited", "with_lock")
    assert len(pool.left_out) == 9


@pytest.mark.parametrize("step", [1, -1], ids=["partner first", "edit first"])
def test_a_full_pool_keeps_the_affected_request_and_the_partner_with_an_amount(step):
    partners = [partner("worth", "90"), *texts(2 * MAX_MEMBERS)]
    assert ("edited", "worth") in chosen_by(Pool(None), [*partners, saver(partners)][::step])


def test_a_pair_that_is_ruled_out_does_not_take_the_place_of_another_with_its_endpoints():
    partners = [partner("worth", "90")]
    first, second = saver(partners), saver(partners)
    pool = Pool(None, lambda recordings: any(each is second.recording for each in recordings))
    for member in (*partners, first, second):
        assert not list(pool.add(member))
    assert list(pool.drain()) == [(second, partners[0])]


def test_a_pair_in_focus_is_chosen_however_many_requests_of_its_kind_lie_between():
    partners = [partner("worth", "90"), *texts(MAX_MEMBERS + 10)]
    pool = Pool(100, lambda recordings: {each.endpoint for each in recordings} == {"edited", "text0"})
    assert chosen_by(pool, [*partners, saver(partners)]) == [("edited", "text0")]
