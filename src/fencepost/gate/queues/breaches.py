"""Lets a check go on after a guarantee is broken, so that the first breach does not hide the others."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from fencepost.gate.engine.context import CheckContext
from fencepost.gate.queues.judges import judge_of, judged_by
from fencepost.gate.queues.unrepeated import Unrepeated
from fencepost.gate.violations.violation import OwnHandles, Violation
from fencepost.model.queues.guarantees import NO_EXCEPTIONS


class Breaches:
    """The violations of one check, each of another guarantee."""

    def __init__(self, context: CheckContext) -> None:
        self.found: list[Violation] = []
        self.unrepeated: list[Violation] = []
        """The breaches that have not happened again, with or without a snapshot."""
        self.trusts_snapshots = True
        """False once a breach has repeated with a snapshot, but not without one. Trials must then do without."""
        self._target = context.target

    def run(self, trials: Callable[[], object], repeats: Callable[[Violation], bool]) -> None:
        """Run some trials. After each breach, waive its guarantee for the rest of the check, and repeat them.

        ``repeats`` returns whether a breach also happens from an empty storage, without any snapshot.
        """
        suspicion: Violation | None = None
        while True:
            try:
                trials()
            except Violation as violation:
                if violation.guarantee is None:
                    raise
                if not self.trusts_snapshots or violation.layout == OwnHandles() or repeats(violation):
                    self.found.append(violation)
                    self._target.model = judge_of(self._target).waiving([violation.guarantee])
                elif suspicion:
                    self.trusts_snapshots = False
                    suspicion = None
                else:
                    suspicion = violation
            else:
                if suspicion:
                    self.unrepeated.append(suspicion)
                return


@contextmanager
def collecting_breaches(context: CheckContext) -> Iterator[Breaches]:
    """At the end of the context, raise one violation that names the guarantees of the others.

    A check has room for a single finding. An exception often stands in front of a worse bug, so it comes last. So does
    a guarantee that sequential calls break, which has a finding already.
    """
    judge = judge_of(context.target)
    breaches = Breaches(context)
    try:
        with judged_by(context.target, judge):
            yield breaches
    except Violation as violation:  # such as a deadlock
        breaches.found.append(violation)
    found = [violation for violation in breaches.found if not context.pass_over(violation)]
    if found:
        lesser = {NO_EXCEPTIONS, *(breach.guarantee for breach in judge.known)}
        first, *others = sorted(found, key=lambda violation: violation.guarantee in lesser)
        raise replace(first, also_broken=[other.guarantee.name for other in others if other.guarantee])
    for suspicion in breaches.unrepeated:
        if not context.pass_over(suspicion):
            raise Unrepeated.of(suspicion).error()
