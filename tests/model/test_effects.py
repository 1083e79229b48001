"""The effects of concurrent or faulty calls are compared with those of a sequential run."""

import pytest

from fencepost.base.declarations import Delivery
from fencepost.base.effect_calls import describe_arguments
from fencepost.findings.kinds import Kind
from fencepost.findings.traces import EffectCall
from fencepost.model.effects import Attempt, EffectRules


def send(text, key=""):
    return EffectCall("send", (("text", repr(text)),), key)


def failed(*effects, has_ended=True):
    return Attempt(effects, took_effect=False, had_fault=True, has_ended=has_ended)


def done(*effects, had_fault=False):
    return Attempt(effects, had_fault=had_fault)


def kinds(rules, attempts, expected, usual):
    return [discrepancy.kind for discrepancy in rules.compare(attempts, [expected], usual)]


ANN = send("ann")
BOB = send("bob")
KEYED = send("ann", key="1")
UNDO = EffectCall("undo")
ORPHANED = [Kind.ORPHANED_EFFECT]
DUPLICATE = [Kind.DUPLICATE_EFFECT]
LOST = [Kind.LOST_EFFECT]

# The attempts, the effects of the sequential run, and the discrepancies by default and for at-least-once.
CASES = {
    "another order": ([done(BOB), done(ANN)], [ANN, BOB], [], []),
    "both rivals send": ([done(ANN), done(ANN)], [ANN], DUPLICATE, []),
    "neither rival sends": ([done(), done()], [ANN], LOST, LOST),
    "the loser sends": ([done(ANN), done(BOB)], [ANN], ORPHANED, ORPHANED),
    "a retry loop": ([done(ANN, ANN, had_fault=True)], [ANN], DUPLICATE, []),
    "sent before a failed commit": ([failed(ANN)], [], ORPHANED, []),
    "and then sent by a retry": ([failed(ANN), done(ANN)], [ANN], ORPHANED, []),
    "killed after the commit": ([done(had_fault=True)], [ANN], [], LOST),
    "an alert": ([failed(send("admin"))], [], [], []),
    "other ids": ([done(send("order-12")), done(send("order-13"))], [send("order-1"), send("order-2")], [], []),
    "one number twice": ([done(send(2)), done(send(2))], [send(1), send(2)], DUPLICATE, []),
    "the same key twice": ([done(KEYED), done(KEYED)], [KEYED], [], []),
    "a key that a retry uses": ([failed(KEYED)], [], [], []),
    "a new key each time": ([failed(send("ann", key="2"))], [], ORPHANED, []),
}


@pytest.mark.parametrize(("attempts", "expected", "by_default", "if_repeatable"), CASES.values(), ids=CASES)
def test_the_delivery_decides_what_is_a_discrepancy(attempts, expected, by_default, if_repeatable):
    usual = [ANN, BOB, KEYED]
    assert kinds(EffectRules(), attempts, expected, usual) == by_default
    assert kinds(EffectRules({"send": Delivery.AT_LEAST_ONCE}), attempts, expected, usual) == if_repeatable
    assert kinds(EffectRules({"send": Delivery.UNCHECKED}), attempts, expected, usual) == []


def test_a_call_that_fails_must_compensate_if_it_can():
    rules = EffectRules(compensations={"send": "undo"})
    assert kinds(rules, [failed(ANN, UNDO)], [], [ANN]) == []
    assert kinds(rules, [failed(ANN, has_ended=False)], [], [ANN]) == []
    assert kinds(rules, [failed(ANN)], [], [ANN]) == ORPHANED
    assert kinds(rules, [failed(ANN, ANN, UNDO)], [], [ANN]) == ORPHANED
    assert kinds(EffectRules(), [failed(ANN, UNDO)], [], [ANN]) == ORPHANED


def test_an_argument_that_differs_between_runs_is_ignored_but_the_call_still_counts():
    rules = EffectRules()
    assert kinds(rules, [done(ANN)], [BOB], []) == ORPHANED + LOST
    assert rules.learn([ANN], [BOB]) == set()
    assert kinds(rules, [done(ANN)], [BOB], []) == []
    assert kinds(rules, [done(ANN), done(BOB)], [BOB], []) == DUPLICATE


def test_an_effect_that_happens_at_random_is_not_checked():
    rules = EffectRules()
    assert rules.learn([ANN], []) == {"send"}
    assert kinds(rules, [done(ANN), done(ANN)], [ANN], []) == []


def test_credentials_among_the_arguments_are_not_shown():
    arguments = {"author": "ann", "auth": ("ann", "pw"), "api_key": "sk_1", "headers": {"Authorization": "Bearer 1"}}
    assert dict(describe_arguments(arguments)) == {
        "author": "'ann'",
        "auth": "...",
        "api_key": "...",
        "headers": "{'Authorization': ...}",
    }
