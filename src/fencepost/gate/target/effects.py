"""Stubs the ``EFFECTS`` of a check file, and adds each of their calls to the trace of the call that makes it."""

import mmap
from collections.abc import Collection
from typing import Any

from fencepost.base.declarations import DeclaredEffect, Delivery
from fencepost.base.effect_calls import describe_arguments, idempotency_key
from fencepost.base.notices import Topic, post
from fencepost.findings.traces import EffectCall
from fencepost.model.effects import EffectRules
from fencepost.program.effects import Arguments, effect_function, effect_names, stub_effects, watch_effects
from fencepost.storage.interception.failpoints import announce_effect
from fencepost.storage.interception.tracing import responsible_recording


class EffectStubs:
    """The effects of one check file. ``location`` is where it lists them."""

    def __init__(self, entries: Collection[Any], location: str) -> None:
        self._entries = entries
        self._location = location
        self._names = {effect_function(entry): name for entry, name in effect_names(entries).items()}
        # For each name, whether the effect was given up on. All forks share that, as any of them may find the reason.
        self._positions = {name: position for position, name in enumerate(self._names.values())}
        self._is_abandoned = mmap.mmap(-1, len(self._positions))

    def install(self) -> None:
        """Replace the functions for the rest of the process."""
        watch_effects(self._entries, self._record)

    def stop_recording(self) -> None:
        """Only stub the functions from now on, in a process whose calls have no traces."""
        stub_effects(self._entries)

    def new_rules(self) -> EffectRules:
        """Return the rules that the check file declares."""
        deliveries = {}
        compensations = {}
        for entry in self._entries:
            if isinstance(entry, DeclaredEffect):
                name = self._names[effect_function(entry)]
                deliveries[name] = entry.delivery
                if entry.compensation is not None:
                    compensations[name] = self._names[effect_function(entry.compensation)]
        return EffectRules(deliveries, compensations)

    @property
    def abandoned(self) -> list[str]:
        """The names of the effects that have turned out not to be checkable."""
        return [name for name, position in self._positions.items() if self._is_abandoned[position]]

    def abandon(self, name: str, reason: str) -> None:
        """Stop checking an effect, and tell the user unless the check file has declared that."""
        if name in self.abandoned or self.new_rules().deliveries.get(name) is Delivery.UNCHECKED:
            return
        self._is_abandoned[self._positions[name]] = 1
        remedy = f"to accept that, list it in EFFECTS as fencepost.unchecked({name})"
        post(Topic.GAP, f"{self._location}: the calls of {name}() are not checked, because {reason}; {remedy}")

    def abandon_all(self, reason: str) -> None:
        for name in self._positions:
            self.abandon(name, reason)

    def _record(self, name: str, arguments: Arguments) -> None:
        effect = EffectCall(name, tuple(describe_arguments(arguments)), idempotency_key(arguments))
        announce_effect(f"before {name}()")
        recording = responsible_recording()
        if recording is None:
            self.abandon(name, "some happen outside of any operation, as in open() or in the background")
        else:
            recording.add(effect, recording.stack())
        announce_effect(f"after {name}()")
