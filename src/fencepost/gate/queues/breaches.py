"""Lets a check go on after a guarantee is broken, so that the first breach does not hide the others."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from fencepost.gate.engine.context import CheckContext
from fencepost.gate.violations.violation import Violation
from fencepost.model.queue_guarantees import NO_EXCEPTIONS


class Breaches:
    """The violations of one check, each of another guarantee."""

    def __init__(self, context: CheckContext) -> None:
        self.found: list[Violation] = []
        self._target = context.target

    def run(self, trials: Callable[[], object]) -> None:
        """Run some trials. After each breach, waive its guarantee for the rest of the check, and repeat them."""
        while True:
            try:
                trials()
            except Violation as violation:
                judge = self._target.judge
                if violation.guarantee is None or judge is None:
                    raise
                self.found.append(violation)
                self._target.model = judge.waiving([violation.guarantee])  # only in the process of this check
            else:
                return


@contextmanager
def collecting_breaches(context: CheckContext) -> Iterator[Breaches]:
    """At the end of the context, raise one violation that names the guarantees of the others.

    A check has room for a single finding. An exception often stands in front of a worse bug, so it comes last.
    """
    model = context.target.model
    breaches = Breaches(context)
    try:
        yield breaches
    except Violation as violation:  # such as a deadlock
        breaches.found.append(violation)
    finally:
        context.target.model = model
    found = [violation for violation in breaches.found if not context.pass_over(violation)]
    if found:
        first, *others = sorted(found, key=lambda violation: violation.guarantee == NO_EXCEPTIONS)
        raise replace(first, also_broken=[other.guarantee.name for other in others if other.guarantee])
