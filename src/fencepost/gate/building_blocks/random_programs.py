"""Lets Hypothesis draw programs, which are sequences of calls, and runs them on the two clients of a session.

Hypothesis draws only numbers. They choose among the calls that are allowed when their turn comes, so what is drawn does
not depend on the results of the target, and Hypothesis can replay it from its database.
"""

import contextlib
import importlib
import struct
from collections.abc import Sequence
from contextlib import AbstractContextManager
from functools import partial

from fencepost.base.patching.attributes import patched
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.shrink import shrink_calls
from fencepost.gate.engine.trial import Trial
from fencepost.gate.stats import Stat
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Call
from fencepost.model.queries import allowed_calls, first_by_repr

MAX_PROGRAMS = 100
PROGRAM_LENGTH = 30
CLIENTS = 2
MIX_SIZE = 12
"""Each program draws this many operations, with repetition, as its *mix*. So it calls some often, others never."""
NUMBERS = struct.Struct(f"<{MIX_SIZE + PROGRAM_LENGTH}I")
"""The numbers that define a program: first its mix, then one number for each call.

They are drawn as bytes, because Hypothesis would try many near copies of a list.
"""
THOROUGH_INTERVAL = 3  # if handles are stateless, only one program in three gets new handles and the slow operations
FIRST_WITH_CONSTANTS = (6, 131, 7)  # the release of Hypothesis that added ``is_local_module_file``

PROGRAMS = Stat("programs", plural="call sequences", singular="call sequence")
CALLS = Stat("calls")


def run_random_programs(context: CheckContext, session: Session, count: int = MAX_PROGRAMS) -> None:
    """Enter the session, and raise a shrunk ``Violation`` if a program fails."""
    # ruff: disable[PLC0415] - Hypothesis is slow to import, and most techniques do not need it
    import hypothesis

    from fencepost.gate.building_blocks.example_database import example_database
    # ruff: enable[PLC0415]

    runner = _ProgramRunner(context, session)

    @hypothesis.settings(
        max_examples=context.budget(count),
        deadline=None,
        derandomize=False,  # Hypothesis would turn it on in CI, and ignore our seed
        database=example_database(context.settings.examples, context.target.name),
        phases=[hypothesis.Phase.reuse, hypothesis.Phase.generate],  # shrinking calls is faster than shrinking bytes
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    @hypothesis.seed(context.random.getrandbits(64))
    @hypothesis.given(hypothesis.strategies.binary(min_size=NUMBERS.size, max_size=NUMBERS.size))
    def search(drawn: bytes) -> None:
        runner.run(drawn)

    with session, _without_local_constants(hypothesis.__version_info__):
        try:
            search()
        except Violation as violation:
            raise shrink_calls(session, violation.operations) or violation from None
        except hypothesis.errors.Flaky:
            # Hypothesis repeats a failing program. The failure counts even if it passes then.
            if runner.first_violation:
                raise runner.first_violation from None
            raise


def _without_local_constants(version: tuple[int, ...]) -> AbstractContextManager[None]:
    """Keep Hypothesis from parsing all imported files for constants to draw, which is slow and has no public switch."""
    if version < FIRST_WITH_CONSTANTS:
        return contextlib.nullcontext()
    providers = importlib.import_module("hypothesis.internal.conjecture.providers")
    return patched(providers, "is_local_module_file", lambda _path: False)


class _ProgramRunner:
    """Turns drawn bytes into calls, and checks them."""

    def __init__(self, context: CheckContext, session: Session) -> None:
        self.first_violation: Violation | None = None
        self._context = context
        self._session = session
        self._model = context.target.model.large
        slow_operations = {
            scenario.call.function
            for scenario in context.exploration.scenarios
            if self._model.between(scenario.before, scenario.call)  # it commits more than once
        }
        self._quick_operations = [name for name in self._model.operations if name not in slow_operations]

    def run(self, drawn: bytes) -> None:
        """Run the program that these bytes stand for. A quick one reuses the handles, and has no slow operations."""
        # The bytes decide, not a counter: a program from the database must run as it did when it failed.
        is_thorough = sum(drawn) % THOROUGH_INTERVAL == 0
        is_quick = self._context.target.traits.has_stateless_handles and not is_thorough
        operations = self._quick_operations if is_quick and self._quick_operations else self._model.operations
        try:
            self._session.reuse.run(partial(self._run_program, operations, NUMBERS.unpack(drawn)), may_reuse=is_quick)
        except Violation as violation:
            self.first_violation = self.first_violation or violation
            raise

    def _run_program(self, operations: Sequence[str], numbers: Sequence[int]) -> bool:
        context = self._context
        trial = Trial(self._session)
        context.stats[PROGRAMS] += 1

        mix = numbers[:MIX_SIZE]
        for number in numbers[MIX_SIZE:]:
            # One number makes three choices, like the digits of a number in a mixed base.
            rest, client = divmod(number, CLIENTS)
            call_choice, mix_index = divmod(rest, MIX_SIZE)
            if call := self._choose_call(trial, _rotated(operations, mix[mix_index]), call_choice):
                context.stats[CALLS] += 1
                trial.call_and_check(call, context.target.client_for(call, client))
        trial.check_final_state()
        return True  # tells ``HandleReuse`` not to repeat the trial: it has no fault that it could have missed

    def _choose_call(self, trial: Trial, operations: Sequence[str], choice: int) -> Call | None:
        """Return a call of the first of these operations that can be called now."""
        allowed = allowed_calls(self._model, first_by_repr(trial.states))
        for operation in operations:
            for call in _rotated(allowed.get(operation, []), choice):
                if trial.can_call(call):
                    return call
        return None


def _rotated[ItemT](items: Sequence[ItemT], number: int) -> list[ItemT]:
    """Return all items, starting with the one that the number chooses."""
    if not items:
        return []
    start = number % len(items)
    return [*items[start:], *items[:start]]
