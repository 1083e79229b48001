"""The monitor of stated guarantees, on histories that are written by hand, and against a search of all orders."""

from itertools import permutations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost import Call, Model, Raised
from fencepost.model.comparison import Wildcard
from fencepost.model.conventions import Guarantee
from fencepost.model.history import INDETERMINATE, Operation, in_sequence, overlapping
from fencepost.model.monitor import MAX_ACCOUNTS, Monitor, Subject
from fencepost.model.queues.triggers import KnownBreach
from fencepost.model.stated import StatedGuarantee
from tests.model.test_queue_judge import HELD, PATIENCE, judge_of, operations

NEXT = Call("next")


def stated(predicate, *functions):
    guarantee = Guarantee(name=predicate.__name__, sentence="", breach="", remedy="", untried="", is_stated=True)
    return StatedGuarantee(guarantee, functions, predicate, "mine.py:1")


def monitor_of(*guarantees, judge=None, results=(1, 2, 3, 4)):
    subject = Subject(
        guarantees=guarantees,
        model=judge or Model(),
        follows_model=judge is not None,
        arguments_of=lambda call: dict(zip(["ticket"], call.arguments, strict=False)),
        results_of=lambda _call: results,
        seconds_per_call=0.001,
    )
    return Monitor.at_start(subject)


def counts(past, call):
    return call.result == len(past) + 1


def after_ten_seconds(past, call):
    return call.time >= past[-1].time + 10 if past else None


COUNTER = monitor_of(stated(counts, "next"))


def results(*values):
    return [Operation(NEXT, value) for value in values]


def wait(seconds):
    return Operation(Call("wait", (seconds,)), None)


@given(st.lists(st.lists(st.sampled_from([1, 2, 3, 4, INDETERMINATE]), min_size=1, max_size=3), max_size=3))
def test_a_history_passes_if_some_order_keeps_the_guarantee(rounds):
    def lengths_after(length, order):
        lengths = {length}
        for result in order:
            fitting = {each + 1 for each in lengths if each < 4 and result in (each + 1, INDETERMINATE)}
            lengths = fitting | (lengths if result is INDETERMINATE else set())
        return lengths

    monitor = COUNTER
    lengths = {0}
    for values in rounds:
        monitor = monitor.after(overlapping(results(*values)))
        lengths = {new for old in lengths for order in permutations(values) for new in lengths_after(old, order)}
    assert (monitor.breach is None) == bool(lengths)


def test_a_call_that_has_given_up_need_not_have_happened():
    locked = Raised("database is locked")
    assert COUNTER.after(overlapping(results(locked, 1))).after(results(2)).breach is None
    assert COUNTER.after(results(locked)).breach.event.error == "database is locked"


def test_a_killed_call_with_a_generated_result_ends_the_judgment():
    monitor = monitor_of(stated(counts, "next"), results=[Wildcard("str")]).after_sequence(results(1, INDETERMINATE, 9))
    assert (monitor.breach, monitor.applied) == (None, set())


def test_too_many_orders_give_no_breach():
    def never_four(past, call):
        return call.result != 4 or past[0].result == 3

    monitor = monitor_of(stated(never_four, "next"))
    for _ in range(5):
        monitor = monitor.after(overlapping(results(1, 2, 3)))
    assert len(monitor.accounts) < MAX_ACCOUNTS
    assert monitor.after(results(4)).breach is None


def test_an_exception_counts_only_if_no_account_is_left():
    def follows_one(past, call):
        return call.result == 1 or past[-1].result == 1

    monitor = monitor_of(stated(follows_one, "next"))
    assert monitor.after(overlapping(results(2, 1))).breach is None
    assert isinstance(monitor.after(results(2)).breach.error, IndexError)


def test_a_failing_assertion_is_a_breach():
    def is_small(_past, call):
        assert call.result < 2

    monitor = monitor_of(stated(is_small, "next")).after(results(1))
    assert monitor.applied == set()
    assert monitor.after(results(2)).breach.error is None


@pytest.mark.parametrize(("seconds", "is_broken"), [(9.9, True), (9.99, False), (10.1, False)])
def test_a_tie_in_time_is_no_breach(seconds, is_broken):
    monitor = monitor_of(stated(after_ten_seconds, "next")).after_sequence([*results(1), wait(seconds), *results(2)])
    assert bool(monitor.breach) == is_broken


def test_a_call_that_overlaps_a_wait_has_either_time():
    def is_early(_past, call):
        return call.time < 10 if call.result == 1 else call.time > 10

    monitor = monitor_of(stated(is_early, "next"), stated(counts, "next"))
    late = Operation(NEXT, 2, client=1)
    rival = [Operation(Call("wait", (20,)), INDETERMINATE, client=1), late]
    assert monitor.after(overlapping([*rival, *results(1)])).breach is None
    assert monitor.after(overlapping([rival[0], Operation(NEXT, 1, client=1), *results(2)])).breach


@given(st.floats(0.2, 80_000))
def test_a_deadline_is_found_wherever_it_is(seconds):
    def is_due(_past, call):
        return call.time > seconds

    (deadline_s,) = monitor_of(stated(is_due, "next")).deadlines(NEXT, [1])
    assert deadline_s == pytest.approx(seconds, rel=0.03)


# With the judge of a queue


def is_stored(past, call):
    return call.result == any(each.function == "ack" and each.result for each in past)


def after_queue(history, **options):
    monitor = monitor_of(stated(is_stored, "stored"), judge=judge_of(**options))
    return monitor.after_sequence(in_sequence(operations(history)))


def test_later_results_decide_whether_a_killed_call_has_happened():
    assert after_queue(f"{HELD}, ack 1 killed, stored no").breach is None
    assert after_queue(f"{HELD}, ack 1 killed, {PATIENCE}, stored yes").breach is None
    assert after_queue(f"{HELD}, ack 1 killed, {PATIENCE}, stored no").breach


def test_a_known_breach_is_excused_after_its_trigger():
    known = (KnownBreach(stated(is_stored).guarantee, ("claim", "ack")),)
    assert after_queue(f"{HELD}, ack 1 yes, stored no", known=known).breach is None
    assert after_queue(f"{HELD}, stored yes", known=known).breach


def test_equal_jobs_are_not_judged():
    assert after_queue("put a, put a, stored yes").breach is None
