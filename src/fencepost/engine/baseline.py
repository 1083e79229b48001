"""Two processes in which nobody disturbs the system: they make the same calls, in different places and at different
times. What their answers share is what the system promises.
"""

import contextlib
import itertools
import os
import signal
import time
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from multiprocessing.connection import Connection
from typing import Any

from fencepost.drivers.clock import START
from fencepost.engine.instance import Instance, Snapshot
from fencepost.engine.normalize import plain, shared
from fencepost.engine.process import Process, move_into
from fencepost.errors import ConfigError
from fencepost.failpoints import on_blocked
from fencepost.model.base import Call, Ticket
from fencepost.notices import post_internal_error
from fencepost.storage.scratch import scratch_directory, sweep
from fencepost.target.functions import function_of
from fencepost.target.loader import Target
from fencepost.transitional import Files, ours

SECOND_START_S = 40 * 86_400 + 1234.5
CALL_TIMEOUT_S = 20
FIRST_OPEN_TIMEOUT_S = 300  # it may run the migrations of a large project

WAITS, MOST = (), 5000
"""The answer of a system that has waited so many times for others."""

Program = tuple[Call, ...]


class Quiet:
    """Asks the two processes, which are started when they are first needed."""

    def __init__(self, system: Target) -> None:
        self.system, self.processes = system, list[Process]()

    def end(self) -> None:
        """Nobody asks any more, or the next question needs new processes."""
        while self.processes:
            self.processes.pop().kill()
        sweep()

    def revive(self) -> None:
        """Between checks: replace processes that have ended, or the next check would blame its first question."""
        ended = [process for process in self.processes if not process.is_running()]
        for process in ended:
            try:
                while process.hear() is not None:  # nobody has listened to its last words
                    pass
            except Exception as error:  # noqa: BLE001 - whatever has ended it
                post_internal_error(error, "in a process that makes the calls without faults")
        if ended:
            self.end()
            self._start()

    def _start(self) -> None:
        self.processes = [Process(partial(_serve, self.system, later_s)) for later_s in (0, SECOND_START_S)]
        ours.update(process.pid for process in self.processes)

    def make(self, program: Program) -> tuple[Any, set[Ticket], Hashable]:
        """The reply of its last call, the tickets that there are then, and a hash of the state that it leaves."""
        replies, tickets, leaves = zip(*self._ask(program, None), strict=True)
        return shared(*replies), tickets[0], leaves

    def look(self, program: Program, probes: Sequence[Call]) -> Any:
        """What ``observe`` sees after it, or what these calls reply."""
        return shared(*self._ask(program, probes))

    def _ask(self, program: Program, probes: Sequence[Call] | None) -> list[Any]:
        began = time.monotonic()
        answers = self._answers(program, probes)
        if None not in answers and WAITS not in answers:
            return [answer for (answer,) in answers]
        self.end()
        hangs = WAITS in answers or time.monotonic() - began > CALL_TIMEOUT_S - 1
        *before, last = program or [Call("open")]
        function = function_of(self.system.subject, "open" if last.function == "wait" else last.function)
        told = f"{function.line}: {last.function}"
        told += " does not return" if hangs else " ends its process"
        raise ConfigError(f"{told}, although nobody disturbs it: {', '.join(map(str, [*before, last]))}")

    def _answers(self, *question: object) -> list[Any]:
        """What each of them says: None if it has ended."""
        if not self.processes:  # a check that starts them has them for itself
            self._start()
        # A check may be told to end at any moment: but not between a question and its answer, which the next would get.
        held = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGALRM, signal.SIGUSR1})
        try:
            together = [self.processes] if isinstance(self.system.storage, Files) else zip(self.processes, strict=True)
            answers = list[Any]()
            asker = os.getpid()
            for processes in together:  # one after the other on a server, which has one clock for all
                for process in processes:
                    with contextlib.suppress(ConnectionError):  # it has ended: what it has sent says why
                        process.pipe.send((asker, question))
                answers += [_hear(process, asker) for process in processes]
            return answers
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, held)


def _hear(process: Process, asker: int) -> Any:
    """The answer for this process. A check that was killed between question and answer has left its own in the pipe."""
    while (message := process.hear()) is not None:
        if message[0] == asker:
            return message[1]
    return None


def _serve(system: Target, later_s: float, pipe: Connection) -> None:
    """In the process: answer each program, each of which is made once."""
    signal.signal(signal.SIGALRM, signal.SIG_DFL)  # which ends this process
    with scratch_directory() as folder:
        move_into(folder)
        signal.alarm(FIRST_OPEN_TIMEOUT_S)
        instance = Instance(system, folder)
        instance.is_baseline = True
        with instance:
            instance.load(Snapshot(time=START + later_s))
            for _ in range(2):  # some write their settings in another way when they find a file
                instance.handle()
                instance.close()
            instance.snapshots[()] = begin = instance.save()
            if later_s and system.storage.kind:  # a server may leave out numbers
                image = system.storage.with_shifted_ids(begin.image)
                instance.snapshots[()] = replace(begin, image=image)
            answered = cache(partial(_answer, instance))
            with contextlib.suppress(EOFError):  # nobody will ask any more
                while True:
                    signal.alarm(0)
                    asker, question = pipe.recv()
                    signal.alarm(CALL_TIMEOUT_S)
                    with on_blocked(partial(_wait, pipe, asker, itertools.count())):
                        try:
                            answered(*question)
                        except Exception:  # noqa: BLE001 - a check may have killed the server of both: once more
                            system.storage.recover()
                        pipe.send((asker, (answered(*question),)))


def _wait(pipe: Connection, asker: int, times: Iterator[int]) -> None:
    """The system waits for others, but there is nobody."""
    if next(times) > MOST:
        pipe.send((asker, WAITS))
        os._exit(0)


def _answer(instance: Instance, program: Program, probes: Sequence[Call] | None) -> Any:
    """What ``make`` asks; with ``probes``, what ``look`` asks."""
    known, snapshot = program in instance.snapshots, instance.after(program)
    if probes is None:
        since = round(snapshot.time - instance.snapshots[()].time) if hasattr(instance.system.subject, "WAIT") else 0
        tickets = {ticket: plain(given) for ticket, given in snapshot.tickets.items()}
        leaves = hash(repr((instance.system.storage.content(snapshot.image), since, tickets)))
        return snapshot.made[-1].result if program else None, {*snapshot.tickets}, leaves
    if known:
        instance.load(snapshot)
    return plain(instance.observe()) if instance.observes else tuple(map(instance.call, probes))
