"""Runs a target without faults, to find out what it is meant to do if it has no model.

Two processes make the same calls in different directories, at different times of day, and with different generated
ids. What their results have in common is what the target guarantees; the rest may be any value of its type.

The processes serve all checks of a target. Each check is a fork of the runner, and inherits the pipes to them.
"""

import contextlib
import os
import time
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.base.notices import post_internal_error
from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.hangs import hang_signal_delayed
from fencepost.gate.engine.normalization import generalize
from fencepost.gate.engine.probes import Probes
from fencepost.gate.engine.snapshots import Prefix
from fencepost.gate.inference.baseline_process import (
    CALL_TIMEOUT_S,
    PrefixOutcome,
    Query,
    QueryMessage,
    ResultMessage,
    Waiting,
    serve,
)
from fencepost.gate.inference.imprints import Imprint
from fencepost.gate.target.operations import operation_error
from fencepost.gate.target.target import Target
from fencepost.model.base import WAIT, Call, Ticket
from fencepost.model.clients import KILL, Script
from fencepost.model.generated import Places, differing_places, masked
from fencepost.storage.parts import Part
from fencepost.storage.resources import Resources
from fencepost.storage.scratch import sweep

GIVE_UP_ADVICE = "make it give up instead, as with blocking=False or a short timeout"  # 0 may mean "forever"
OBSERVE = "observe"
SECONDS_PER_DAY = 86_400
CLOCK_OFFSETS_S = (0, 40 * SECONDS_PER_DAY + 1234.5)
"""How far the clock of each process is ahead. Month, day, weekday, minute, second and fraction all differ."""
CLOCK_OFFSETS_AFTER_SETUP_S = (0, 61.5)
"""What a setup function has stored, such as a voucher or a session, must not have expired in only one process."""
TIMEOUT_SLACK_S = 1  # a process that exits this close to its timeout is taken to have been killed by its alarm


@dataclass(frozen=True)
class BaselineStep:
    """What the last call of a prefix does."""

    result: object
    tickets: frozenset[Ticket]
    """The tickets that have an object after the call."""
    state_key: tuple[int, int]
    """A hash from each process. Equal for two prefixes if they leave the same state."""
    imprint: Imprint
    stamps: frozenset[Part]
    """The changed parts that hold one short value which differs between runs, such as a time or a process id."""
    effects: int
    """How often it has called the ``EFFECTS``."""


class Baseline:
    """Queries the two processes, which are started on demand."""

    def __init__(self, target: Target, resources: Resources) -> None:
        self._target = target
        self.resources = resources
        self.random_orders: Mapping[str, Places] = {}
        """For each operation, and for ``observe``, the lists in its results whose order does not count."""
        self._processes: list[Fork] = []

    def step(self, prefix: Prefix) -> BaselineStep:
        """Return what the last call of a prefix does."""
        outcomes: list[PrefixOutcome] = self._ask(Query(prefix))
        first, second = outcomes
        return BaselineStep(
            result=self._generalize(prefix[-1].function if prefix else "open", first.result, second.result),
            tickets=first.tickets,
            state_key=(first.state_hash, second.state_hash),
            imprint=first.imprint,
            stamps=_stamps(first.imprint, second.imprint),
            effects=first.effects,
        )

    def observation(self, prefix: Prefix, probes: Probes) -> object:
        """Return what ``observe`` returns after a prefix or, without ``observe``, the results of the probes."""
        first, second = self._ask(Query(prefix, probes))
        if self._target.observer:
            return self._generalize(OBSERVE, first, second)
        return tuple(map(self._generalize, (call.function for call in probes.calls), first, second, strict=False))

    def samples(self, prefix: Prefix, probes: Probes | None, repetition: int) -> list[object]:
        """Return what each process gets for the last call or, with probes, as the observation. See ``Query``."""
        return self._ask(Query(prefix, probes, repetition=repetition))

    def _generalize(self, function: str, first: object, second: object) -> object:
        if orders := self.random_orders.get(function):
            # Without their generated values, equal items are sorted into the same position.
            places = (*orders, *differing_places(first, second))
            return generalize(masked(first, places), masked(second, places))
        return generalize(first, second)

    def observation_without_change(self, prefix: Prefix, probes: Probes, part: Part) -> object:
        """Return the results of the probes in the first process, as if the last call had not changed this part.

        Return None if the storage cannot undo that change.
        """
        (results,) = self._ask(Query(prefix, probes, undone=part))
        return results

    def results(self, script: Script) -> list[object]:
        """Return the result of each call, if each client keeps its handle. ``Waiting`` stands for an endless wait."""
        first, second = self._ask(Query(script, keeps_handles=True))
        return list(map(generalize, first, second, strict=False))

    def stop(self) -> None:
        """Kill the processes. The next query starts new ones."""
        while self._processes:
            self._processes.pop().kill()
        sweep()

    def restart_if_dead(self) -> None:
        """Replace the processes if one has died. Otherwise the next check would report its first call as fatal."""
        dead = [process for process in self._processes if not process.is_running()]
        for process in dead:
            try:
                while process.receive() is not None:  # its last message may be the exception that ended it
                    pass
            except Exception as error:  # noqa: BLE001 - it can only be logged
                post_internal_error(error, "in a process that makes the calls without faults")
        if dead:
            self.stop()
            self._start()

    def _start(self) -> None:
        offsets_s = CLOCK_OFFSETS_AFTER_SETUP_S if self._target.setup else CLOCK_OFFSETS_S
        self._processes = [Fork(partial(serve, self._target, offset_s)) for offset_s in offsets_s]
        for process in self._processes:
            self.resources.keep_between_checks(process.pid)

    def _ask(self, query: Query) -> list[Any]:
        """Return the result of each process. Raise ``ConfigError`` if a call hangs or exits the process."""
        started = time.monotonic()
        responses = self._exchange(query)
        results = [response.result for response in responses if response is not None]
        is_blocked = any(isinstance(result, Waiting) for result in results)
        if len(results) == len(responses) and not is_blocked:
            return results
        self.stop()
        timed_out = time.monotonic() - started > CALL_TIMEOUT_S - TIMEOUT_SLACK_S
        raise self._failure(query.prefix, hangs=is_blocked or timed_out)

    def _exchange(self, query: Query) -> list[ResultMessage | None]:
        """Return the response of each process, or None for one that has exited."""
        if not self._processes:  # if a check has to start them, they end with that check
            self._start()
        request = QueryMessage(os.getpid(), query)
        processes = self._processes[:1] if query.undone else self._processes  # a part may have a random name
        with hang_signal_delayed():  # it could leave half a message in a pipe that all checks share
            if self._target.storage.kind is None:  # without a server, the two processes can work in parallel
                for process in processes:
                    _send(process, request)
                return [_receive(process, request) for process in processes]
            responses = []
            for process in processes:  # one at a time, because a server has one clock for both
                _send(process, request)
                responses.append(_receive(process, request))
            return responses

    def _failure(self, prefix: Prefix, *, hangs: bool) -> ConfigError:
        calls = prefix or (Call("open"),)
        name = calls[-1].function
        function = self._target.function("open" if name in (WAIT, KILL) else name)
        symptom = "does not return" if hangs else "exits the process"
        reason = f"{symptom} without any fault, in the sequence {', '.join(map(str, calls))}"
        if hangs and any(call.function == name for call in calls[:-1]):
            reason += f"; if it waits for a lock, {GIVE_UP_ADVICE}"
        return operation_error(function, reason)


def _stamps(first: Imprint, second: Imprint) -> frozenset[Part]:
    return frozenset(
        part
        for part, digest in first.changes.items()
        if digest and digest.is_short and second.changes.get(part, digest) != digest
    )


def _send(process: Fork, request: QueryMessage) -> None:
    with contextlib.suppress(ConnectionError):  # it has exited, and ``_receive`` finds out why
        process.pipe.send(request)


def _receive(process: Fork, request: QueryMessage) -> ResultMessage | None:
    """Return the response to a request. A check that was killed may have left its own response in the pipe."""
    while True:
        response: ResultMessage | None = process.receive()
        if response is None or response.sender_pid == request.sender_pid:
            return response
