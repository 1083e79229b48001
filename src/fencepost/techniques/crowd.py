"""Several processes use one storage, in rounds: in each round, all of them make a call at the same time.

They pause at random places, and now and then one is killed there. Some order of a round's calls must explain their
replies. Each round is judged at once: so a long history is no harder to judge, and a failure is in its last round.
"""

import asyncio
import signal
import time
from collections.abc import Sequence
from contextlib import closing, nullcontext, suppress
from functools import partial
from math import ceil
from multiprocessing.connection import Connection
from typing import Any

from fencepost.engine.context import Work
from fencepost.engine.instance import Instance, Snapshot
from fencepost.engine.process import Process, send
from fencepost.engine.trial import Trial
from fencepost.errors import Violation
from fencepost.failpoints import at_failpoint
from fencepost.model.base import INDETERMINATE, Call, Model, Operation, Ticket, allowed, in_any_order, steps
from fencepost.model.explore import Scenario
from fencepost.reproducer.render import Cancelled
from fencepost.transitional import forever, instruments

HISTORIES, ROUNDS, PROCESSES = 12, 12, 3
PLACES, PAUSE_S = 10, 0.001  # a process pauses at one of so many places, if its call has as many; and for how long
STEP_S = 0.002  # so much later, the next round begins: a call begins a little later than its round
LOCK_TIMEOUT_MS = 50
MAX_STATES = 24  # if more are possible, hardly anything is wrong
MAX_DRAWS = 20


def crowd(work: Work) -> None:
    with work.instance, closing(Crowd(work)) as members:
        # Short ones first: a failure is easier to read there.
        for number in work.tracked(range(round(HISTORIES * work.effort)), "history"):
            members.history(1 + number % ROUNDS, new_file=number % 2 == 1)


def in_scene(work: Work, scene: Scenario) -> None:
    """One history in which about half of the calls of this operation are cancelled as this call is."""
    with closing(Crowd(work, scene.call.function)) as members:
        members.history(ceil(ROUNDS * min(1, work.effort)))


class Crowd:
    """The processes. They are killed after each history, unless all that the system knows is in its tables."""

    def __init__(self, work: Work, cancels: str = "") -> None:
        self.work, self.instance, self.cancels, self.members = work, work.instance, cancels, list[Process]()

    def close(self) -> None:
        while self.members:
            self.members.pop().kill()

    def history(self, rounds: int, *, new_file: bool = False) -> None:
        """``new_file``: there is none yet, and all of them open it at the same time."""
        trial, tickets = Trial(instance := self.instance), list[Ticket]()
        if new_file:
            instance.load(Snapshot())
        instance.system.storage.wait_for_locks(instance.folder, LOCK_TIMEOUT_MS)
        while rounds and 0 < len(trial.states) <= MAX_STATES and (calls := _calls(self.work, trial.states, tickets)):
            rounds -= 1
            if calls[0].function == "wait":
                trial.judge(Operation(calls[0], instance.call(calls[0])))
            else:
                trial.story.append("at the same time:")
                trial.judge(*self._round(calls))
        if self.cancels or not instance.system.tables:
            self.close()
        with instance.under_way("close(q)"):
            for member in self.members:
                member.pipe.send(None)
                member.hear()
        if new_file:
            instance.handle()  # perhaps nobody has made it: all were killed before, or found it locked
        trial.end()
        if rounds and not trial.states:  # the model cannot say what is right now: the other rounds begin anew
            self.history(rounds)

    def _round(self, calls: list[Call]) -> list[Operation]:
        instance, chance, cancels = self.instance, self.work.chance, self.cancels
        self.members += [Process(partial(_serve, instance)) for _ in range(PROCESSES - len(self.members))]
        calls = [Cancelled(*it) if it.function == cancels and chance.random() < 0.5 else it for it in calls]
        began_ns, asked = instance.clock.real_ns(), self.members[: len(calls)]
        now = instance.clock.now(), began_ns, instance.clock.storage_lag_s
        with instance.under_way(" or ".join(dict.fromkeys(map(str, calls)))):
            with instance.system.storage.together(instance.folder, len(calls)):
                for member, call in zip(asked, calls, strict=True):
                    place, dies = chance.randrange(PLACES), chance.random() < 0.1 and not cancels
                    member.pipe.send((call, instance.tickets, now, place, dies))
            replies = [member.reply(instance.tickets) for member in asked]
        for member in filter(lambda member: member.has_ended, asked):
            member.kill()  # it is dying: once it is gone, its locks are too
            self.members.remove(member)
        instance.clock.advance((instance.clock.real_ns() - began_ns) / 1e9 + STEP_S)
        instance.system.storage.settle(instance.folder)
        self.work.did.update({"calls at the same time": len(calls), "killed meanwhile": PROCESSES - len(self.members)})
        if len(calls) > 1:
            self.work.disturbed.update(call.function for call in calls)
        return [*map(Operation, calls, replies, range(PROCESSES))]


def _calls(work: Work, states: set[Any], tickets: list[Ticket]) -> list[Call]:
    """A call for each process, which may also be made one after another, whatever the state is; or one that waits."""
    calls, start, model, alike = list[Call](), states, work.explored.system.model.large, work.chance.random() < 0.5
    for _ in range(MAX_DRAWS):
        call = _call(work, model, states, calls[-1:] if alike else ())
        if call is None or len(calls) == PROCESSES:
            break
        if call.function == "wait":
            return calls or [call]
        if call.ticket is not None:
            call = call._replace(ticket=Ticket(len(tickets) + 1))
        if all(in_any_order(model, state, [[each] for each in (*calls, call)]) for state in start):
            calls.append(call)
            tickets += [call.ticket] if call.ticket else []
            states = {after for state in states for after, _ in steps(model, state, call)}
    return calls


def _call(work: Work, model: Model, states: set[Any], like: Sequence[Call]) -> Call | None:
    """A call that may be made in each of these states: of the same operation as ``like``, or of any."""
    possible, *elsewhere = (allowed(model, state) for state in sorted(states, key=repr))
    names = [call.function for call in like if call.function in possible] or list(possible)
    for _ in range(MAX_DRAWS if possible else 0):
        call = work.chance.choice(possible[work.chance.choice(names)])
        if work.instance.can(call) and all(call in calls.get(call.function, ()) for calls in elsewhere):
            return call
    return None


def _serve(instance: Instance, pipe: Connection) -> None:
    """In the process: make the calls that are asked for, and pause or die at a place. The clock runs meanwhile."""
    forever.enter_context(
        instruments.watching(LOCK_TIMEOUT_MS, sql_follows_clock=hasattr(instance.system.model, "wait"))
    )
    vars(instance).update(longest_sleep_s=LOCK_TIMEOUT_MS / 1000, under_way=nullcontext)  # the round is watched as one
    while True:
        while not (order := pipe.recv()):  # the history is over
            instance.close()
            pipe.send("closed")
        call, instance.tickets, (now, began_ns, instance.clock.storage_lag_s), number, dies = order
        instance.clock.move_to(now)
        instance.clock.run_since(began_ns)
        if isinstance(call, Cancelled):
            with suppress(Violation):  # it may be locked
                instance.handle()
        with at_failpoint(number, lambda _: signal.raise_signal(signal.SIGKILL) if dies else time.sleep(PAUSE_S)):  # noqa: B023
            reply = instance.call(call if instance.handles else Call(*call))  # no task is cancelled as it opens
        if not send(pipe, reply, instance.tickets):
            return  # its ticket ends with it
        if reply == INDETERMINATE:
            instance.loops.awaited(asyncio.to_thread(pipe.poll, None))  # its clean-up goes on until the next call
