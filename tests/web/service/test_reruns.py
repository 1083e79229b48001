"""The second pass records the affected tests, and the company that a full run would give them."""

import random
from dataclasses import replace

import pytest

from fencepost.storage.sql.summary import Verb
from fencepost.web.data.results import pair_of
from fencepost.web.data.writes import ANY_COLUMN, Assignment, Use
from fencepost.web.service import reruns
from tests.web.service.support import unit


def test_nothing_is_recorded_unless_an_affected_unit_writes():
    units = [unit("page", reads="a", is_affected=True), unit("search", reads="a", is_affected=True, is_refused=True)]
    assert reruns.tests_to_record([*units, unit("pay", "a")], None) == set()


def test_an_affected_unit_brings_its_peers_its_partners_and_its_readers():
    units = [
        unit("peer", "a", endpoint="POST /pay"),
        unit("refused", reads="a", endpoint="POST /pay", is_refused=True, may_be_reader=False),
        unit("pay", "a", is_affected=True),
        unit("partner", "a"),
        unit("same partner", "a", endpoint="POST /partner"),
        unit("neighbor", "b"),
        unit("next neighbor", "b"),
        unit("unrelated", "b"),
        unit("empty page", reads="a", endpoint="GET /page", queries=1),
        unit("full page", reads="a", endpoint="GET /page", queries=2),
        unit("other page", reads="b"),
    ]
    partners = {"partner", "neighbor", "next neighbor"}
    assert reruns.tests_to_record(units, None) == {"peer", "refused", "pay", "full page", *partners}
    assert "partner" not in reruns.tests_to_record(units, max_pairs=0)


def setting(test, columns, **details):
    """Each letter is a column of the table ``t``."""
    endpoint = details.get("endpoint", test)
    assignments = frozenset(Assignment("t", column, (endpoint,)) for column in columns)
    return unit(test, "t", lines=(test,), assignments=assignments, **details)


def locking(*tables, verb=Verb.UPDATE):
    return tuple(Use(verb, table, ()) for table in tables)


NEIGHBORS = [setting(f"set {column}", column) for column in "mnopqrstuv"]
"""More endpoints than the budget has pairs. They update the same table."""


@pytest.mark.parametrize("max_pairs", [None, 1])
@pytest.mark.parametrize(
    ("own", "partner"),
    [
        (setting("edited", "ab"), setting("far", "b")),
        (setting("edited", "a"), setting("far", ANY_COLUMN)),
        (setting("edited", "a"), unit("far", "t", locks=locking("t", verb=Verb.DELETE))),
        (setting("edited", "a", locks=locking("t", "u")), unit("far", "u", "t", locks=locking("u", "t"))),
        (setting("edited", "a", reads="u"), unit("far", "u", "t", locks=locking("t", verb=Verb.SELECT))),
    ],
    ids=["column", "unknown column", "deletion", "order of locks", "lock"],
)
def test_a_partner_whose_columns_or_locks_clash_is_recorded_however_far_away_it_is(own, partner, max_pairs):
    tests = reruns.tests_to_record([partner, *NEIGHBORS, replace(own, is_affected=True)], max_pairs)
    assert "far" in tests
    assert "set m" not in tests


def test_the_save_of_a_whole_row_brings_each_endpoint_that_sets_a_column():
    units = [*NEIGHBORS, setting("edited", "mnopqrstuv", is_affected=True)]
    assert reruns.tests_to_record(units, None) == {each.test for each in units}
    assert reruns.tests_to_record(units, 0) == {"edited"}


def test_an_endpoint_brings_a_test_for_each_column_that_clashes():
    patches = [setting(columns, columns, endpoint="PATCH /") for columns in ("a", "c", "bc", "b")]
    assert reruns.tests_to_record([*patches, setting("edited", "ab", is_affected=True)], None) == {"a", "b", "edited"}


def test_what_a_middleware_sets_for_any_request_is_no_clash():
    last_seen = {Assignment("t", "last_seen", ("middleware",))}
    units = [*NEIGHBORS, setting("edited", "a", is_affected=True)]
    units.append(setting("page", "", is_meant_to_read=True, may_be_partner=False))
    units = [replace(each, assignments=each.assignments | last_seen) for each in units]
    assert "set m" not in reruns.tests_to_record(units, None)


def test_an_affected_refusal_brings_the_request_that_may_be_its_reason():
    refusal = unit("refused", reads="a", endpoint="POST /pay", is_refused=True, is_affected=True)
    assert reruns.tests_to_record([unit("pay", "a"), refusal], 0) == {"pay", "refused"}


def test_a_function_brings_the_callers_that_may_hold_its_lock():
    function = unit("debit", "a", lines=("debit",), is_discovered=True, is_affected=True)
    units = [function, unit("caller", "a", lines=("debit", "view")), unit("other", "a")]
    assert reruns.tests_to_record(units, 0) == {"debit", "caller"}


@pytest.mark.parametrize("seed", range(50))
def test_each_affected_writer_is_recorded_and_each_of_its_pairs_is_recorded_or_listed(seed):
    rng = random.Random(seed)
    units = [
        unit(str(number), rng.choice("abc"), endpoint=f"POST /{rng.randrange(25)}", is_affected=rng.random() < 0.1)
        for number in range(40)
    ]
    tests = reruns.tests_to_record(units, None)
    units = [replace(each, is_recorded=each.test in tests) for each in units]
    recorded = {each.endpoint for each in units if each.is_recorded}
    left_out = reruns.pairs_left_out(units)
    for own in (each for each in units if each.is_affected):
        assert own.is_recorded
        for other in (each for each in units if each.written() & own.written()):
            assert (other.endpoint in recorded) != (pair_of(own.endpoint, other.endpoint) in left_out)


def test_another_path_stands_in_only_if_its_test_has_passed_again_with_the_same_writes():
    wanted = unit("pay", "ab", is_affected=True)
    again = replace(wanted, path="another", is_recorded=True)
    assert reruns.unrepeated([wanted], [again]) == []
    assert reruns.unrepeated([wanted], [wanted, replace(again, test="other")]) == [wanted]
    assert reruns.unrepeated([wanted], [unit("pay", "a", is_recorded=True)]) == [wanted]
