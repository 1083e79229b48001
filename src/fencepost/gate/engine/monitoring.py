"""Connects the monitor of stated guarantees to a target, and puts what it finds into violations and errors."""

import traceback
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.base.errors import ConfigError
from fencepost.gate.engine.calling import TIME_BETWEEN_CALLS_S
from fencepost.gate.engine.probes import ProbedModel
from fencepost.gate.target.functions import Example, offered_by
from fencepost.gate.target.target import Target
from fencepost.model.base import Call, Model, Raised
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.linearizability import final_states
from fencepost.model.monitor import Breach, Monitor, Subject
from fencepost.model.stated import StatedGuarantee

MAX_SHOWN_CALLS = 20


class Disturbance(NamedTuple):
    """The latest operations of a history that have met a rival or a fault."""

    states_before: Collection[Any]
    start: int
    end: int

    def has_lost_a_call(self, model: Model, history: Sequence[Operation]) -> bool:
        """Return whether the later results, which the model forbids, fit if a write that has returned had no effect.

        For example, two concurrent calls of ``add(1)`` have returned, and ``total()`` then returns 1.
        """
        if self.end == len(history) or not isinstance(model, ProbedModel):
            return False
        doubted = [
            replace(each, result=INDETERMINATE)
            if model.is_writer(each.call.function) and not isinstance(each.result, Raised)
            else each
            for each in history[self.start : self.end]
        ]
        return bool(final_states(model, [*doubted, *history[self.end :]], self.states_before))


def monitor_of(target: Target) -> Monitor | None:
    """Return the monitor for a trial on a new storage, or None if there is nothing for it to judge.

    A handle that holds a lock loses it when its process ends, which is no call. So only sequences judge such a file.
    """
    guarantees = [stated for stated in target.stated if not stated.is_waived]
    if not guarantees or (target.is_inferred and not isinstance(target.model, ProbedModel)):
        return None
    return monitor_for(target, guarantees)


def monitor_for(target: Target, guarantees: Sequence[StatedGuarantee]) -> Monitor:
    model = target.model
    subject = Subject(
        guarantees=guarantees,
        model=model,
        follows_model=not target.is_inferred,
        arguments_of=partial(_arguments_of, target),
        results_of=model.known_results if isinstance(model, ProbedModel) else lambda _call: (),
        seconds_per_call=TIME_BETWEEN_CALLS_S,
    )
    return Monitor.at_start(subject)


def _arguments_of(target: Target, call: Call) -> Mapping[str, object]:
    chosen = target.conventions.chosen_values(call)
    parameters = target.function(call.function).parameters[1:]
    values = {each.name: each.default for each in parameters}
    values |= {each.name: offered_by(each)[chosen[each.name]] for each in parameters if each.name in chosen}
    given = (value.value if isinstance(value, Example) else value for value in call.arguments)
    return values | dict(zip(values, given, strict=False))


def raise_if_failed(breach: Breach) -> None:
    """Raise the error for a guarantee that has not given a verdict, with the calls that it has seen."""
    if breach.error is None:
        return
    file = breach.stated.predicate.__code__.co_filename
    frame = [frame for frame in traceback.extract_tb(breach.error.__traceback__) if frame.filename == file][-1:]
    location = f"{Path(file).name}:{frame[0].lineno}" if frame else breach.stated.line
    error = "".join(traceback.format_exception_only(breach.error)).strip()
    message = (
        f"{location}: the guarantee {breach.stated.guarantee.name}() raises {error};"
        " let it return True, False, or None if it does not apply"
    )
    past = [repr(event) for event in breach.past[-MAX_SHOWN_CALLS:]]
    raise ConfigError(message, ["# past:", *past, "# call:", repr(breach.event)])
