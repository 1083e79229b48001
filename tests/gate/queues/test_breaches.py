"""How a check of races or kills goes on after a breach."""

from types import SimpleNamespace

from fencepost import QueueGuarantees
from fencepost.gate.queues.breaches import Breaches
from fencepost.gate.violations.problems import ProcessExited
from fencepost.gate.violations.violation import Violation
from fencepost.model.queues.behavior import Behavior
from fencepost.model.queues.guarantees import NO_JOB_LOST
from fencepost.model.queues.judge import QueueJudge
from fencepost.model.queues.terms import Terms


def new_breaches():
    target = SimpleNamespace(model=QueueJudge(Terms(QueueGuarantees(), Behavior(roles=("put", "claim", "ack")))))
    return target, Breaches(SimpleNamespace(target=target))


def run(*, fails_without_snapshot):
    target, breaches = new_breaches()

    def trials():
        if NO_JOB_LOST not in target.model.waived and (breaches.trusts_snapshots or fails_without_snapshot):
            raise Violation(ProcessExited(), guarantee=NO_JOB_LOST)

    breaches.run(trials, repeats=lambda _violation: fails_without_snapshot)
    assert breaches.unrepeated == []
    return [violation.guarantee for violation in breaches.found], breaches.trusts_snapshots


def test_a_breach_stands_if_it_repeats_from_an_empty_storage():
    assert run(fails_without_snapshot=True) == ([NO_JOB_LOST], True)


def test_otherwise_the_trials_are_repeated_without_snapshots():
    assert run(fails_without_snapshot=False) == ([], False)


def test_a_breach_that_not_even_the_snapshot_repeats_is_kept():
    _, breaches = new_breaches()
    once = [Violation(ProcessExited(), guarantee=NO_JOB_LOST)]

    def trials():
        if once:
            raise once.pop()

    breaches.run(trials, repeats=lambda _violation: False)
    assert ([each.guarantee for each in breaches.unrepeated], breaches.trusts_snapshots) == ([NO_JOB_LOST], True)
