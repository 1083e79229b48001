"""Compares the effects of concurrent or faulty calls with those of the same calls in sequence.

An *effect* is something that a call does outside its storage and cannot roll back, such as sending a mail. This module
knows nothing about storages, or about how effects are recorded. Their order is not compared: calls that send after
their commits can always overtake each other.
"""

import re
from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain

from fencepost.base.declarations import Delivery
from fencepost.base.effect_calls import ANY
from fencepost.findings.kinds import Kind
from fencepost.findings.traces import EffectCall

_GENERATED = re.compile(r"[\w-]*\d[\w.-]*")
"""A word with a digit may be an id, a time or a hash. Correct code gets other ids after a rollback or in a race."""


@dataclass(frozen=True)
class Attempt:
    """What one of the calls did."""

    effects: Sequence[EffectCall]
    took_effect: bool = True
    """Whether the call is part of the sequential run. Otherwise it has failed, and left nothing in the storage."""
    had_fault: bool = False
    has_ended: bool = True
    """False if it was killed, interrupted or cancelled, so that it may have had no chance to compensate."""


@dataclass(frozen=True)
class Discrepancy:
    """One way in which the effects differ."""

    kind: Kind
    effect: EffectCall
    attempt: int | None = None
    """The index of the attempt that made the call. None if the call is missing."""


@dataclass
class EffectRules:
    """What is declared about the effects, by name, and what sequential runs have shown about them."""

    deliveries: dict[str, Delivery] = field(default_factory=dict)
    compensations: Mapping[str, str] = field(default_factory=dict)
    """For an effect that can be undone, the one that undoes it."""
    volatile: set[tuple[str, str]] = field(default_factory=set)
    """The parameters whose values differ from run to run, each after the name of its effect."""

    def learn(self, first: Sequence[EffectCall], second: Sequence[EffectCall]) -> set[str]:
        """Take note of the arguments that differ between two runs of the same calls.

        Return the names of the effects that happened more often in one run. They are unchecked from now on.
        """
        erratic = set()
        for name in {effect.name for effect in (*first, *second)}:
            ones, others = ([dict(each.arguments) for each in run if each.name == name] for run in (first, second))
            if len(ones) != len(others) and self._delivery(name) is not Delivery.UNCHECKED:
                erratic.add(name)
                self.deliveries[name] = Delivery.UNCHECKED
            for one, other in zip(ones, others, strict=False):
                self.volatile |= {(name, each) for each in {*one, *other} if one.get(each) != other.get(each)}
        return erratic

    def compare(
        self, attempts: Sequence[Attempt], sequential: Sequence[Sequence[EffectCall]], usual: Collection[EffectCall]
    ) -> list[Discrepancy]:
        """Return how the effects of the attempts differ from those of each call of a ``sequential`` run.

        ``usual`` are the effects that each call has when nothing goes wrong. Any others handle an error, as an alert
        does. They have no counterpart in a run without errors, so they are not checked.
        """
        usual = [*usual, *chain.from_iterable(sequential)]
        made = [
            (index, effect)
            for index, attempt in enumerate(attempts)
            for effect in self._lasting(attempt.effects)
            if not self._handles_error(attempt, effect, usual)
        ]
        expected = [effect for effects in sequential for effect in self._lasting(effects)]
        had_fault = any(attempt.had_fault for attempt in attempts)
        discrepancies = [
            *self._surplus(attempts, made, expected, usual),
            *self._missing(made, expected, had_fault=had_fault),
        ]
        if discrepancies or had_fault:
            return discrepancies
        return list(self._copies(made, expected))

    def _surplus(
        self,
        attempts: Sequence[Attempt],
        made: Sequence[tuple[int, EffectCall]],
        expected: Sequence[EffectCall],
        usual: Collection[EffectCall],
    ) -> Iterator[Discrepancy]:
        allowed = Counter(map(self._shape, expected))
        seen: Counter[Hashable] = Counter()
        keys = set()
        # Those that took effect come first, so that a call that failed gets the blame for any surplus.
        for index, effect in sorted(made, key=lambda pair: not attempts[pair[0]].took_effect):
            attempt = attempts[index]
            if self._is_excused(attempt, effect, usual) or (effect.name, effect.idempotency_key) in keys:
                continue
            if effect.idempotency_key:
                keys.add((effect.name, effect.idempotency_key))
            shape = self._shape(effect)
            seen[shape] += 1
            may_repeat = allowed[shape] and self._delivery(effect.name) is Delivery.AT_LEAST_ONCE
            if seen[shape] > allowed[shape] and not may_repeat:
                is_orphan = not allowed[shape] or (attempt.had_fault and not attempt.took_effect)
                yield Discrepancy(Kind.ORPHANED_EFFECT if is_orphan else Kind.DUPLICATE_EFFECT, effect, index)

    def _is_excused(self, attempt: Attempt, effect: EffectCall, usual: Collection[EffectCall]) -> bool:
        """Return whether a call that has failed may leave this effect behind."""
        if attempt.took_effect:
            return False
        if effect.name in self.compensations and not attempt.has_ended:
            return True
        # A key helps only if the next attempt uses the same one.
        keys = {each.idempotency_key for each in usual if each.name == effect.name and each.idempotency_key}
        return effect.idempotency_key in keys or self._delivery(effect.name) is Delivery.AT_LEAST_ONCE

    def _missing(
        self,
        made: Sequence[tuple[int, EffectCall]],
        expected: Sequence[EffectCall],
        *,
        had_fault: bool,
    ) -> Iterator[Discrepancy]:
        available = Counter(self._shape(effect) for _, effect in made)
        for effect in _without_repeated_keys(expected):
            available[self._shape(effect)] -= 1
            is_required = not had_fault or self._delivery(effect.name) is Delivery.AT_LEAST_ONCE
            if is_required and available[self._shape(effect)] < 0:
                yield Discrepancy(Kind.LOST_EFFECT, effect)

    def _copies(self, made: Sequence[tuple[int, EffectCall]], expected: Sequence[EffectCall]) -> Iterator[Discrepancy]:
        """Find identical calls where a sequential run has different numbers, as in two invoices with the same one."""
        allowed = Counter(map(self.stable_arguments, expected))
        seen: Counter[Hashable] = Counter()
        for index, effect in made:
            stable = self.stable_arguments(effect)
            seen[stable] += 1
            shape = self._shape(effect)
            counts = [allowed[self.stable_arguments(each)] for each in expected if self._shape(each) == shape]
            may_repeat = effect.idempotency_key or self._delivery(effect.name) is Delivery.AT_LEAST_ONCE
            if counts and seen[stable] > max(counts) and not may_repeat:
                yield Discrepancy(Kind.DUPLICATE_EFFECT, effect, index)

    def _lasting(self, effects: Iterable[EffectCall]) -> list[EffectCall]:
        """Return the effects of one call that are checked, without those that a later one undoes."""
        lasting: list[EffectCall] = []
        for effect in effects:
            undone = [index for index, each in enumerate(lasting) if self.compensations.get(each.name) == effect.name]
            if undone:
                del lasting[undone[-1]]
            else:
                lasting.append(effect)
        return [effect for effect in lasting if self._delivery(effect.name) is not Delivery.UNCHECKED]

    def _handles_error(self, attempt: Attempt, effect: EffectCall, usual: Collection[EffectCall]) -> bool:
        if attempt.had_fault or not attempt.took_effect:
            return self._shape(effect) not in map(self._shape, usual)
        return all(each.name != effect.name for each in usual)

    def stable_arguments(self, effect: EffectCall) -> EffectCall:
        """Return the call with a placeholder for each argument that differs from run to run."""
        arguments = [(name, ANY if (effect.name, name) in self.volatile else text) for name, text in effect.arguments]
        return EffectCall(effect.name, tuple(arguments))

    def _shape(self, effect: EffectCall) -> Hashable:
        """Return what must be equal for two calls to count as the same effect."""
        arguments = self.stable_arguments(effect).arguments
        return effect.name, frozenset((name, _GENERATED.sub(ANY, text)) for name, text in arguments if text != ANY)

    def _delivery(self, name: str) -> Delivery:
        return self.deliveries.get(name, Delivery.AT_MOST_ONCE)


def _without_repeated_keys(effects: Iterable[EffectCall]) -> Iterable[EffectCall]:
    """The receiver acts only once on calls with the same idempotency key."""
    return {(each.name, each.idempotency_key or index): each for index, each in enumerate(effects)}.values()
