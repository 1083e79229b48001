"""An instance: one system at work in a folder, which can be put back to any earlier moment."""

import copy
import inspect
import os
import re
import sqlite3
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing, nullcontext, suppress
from dataclasses import dataclass, field, replace
from functools import cache
from itertools import takewhile
from pathlib import Path
from typing import Any, Self

from fencepost.drivers.clock import START
from fencepost.drivers.polling import await_polling
from fencepost.drivers.threads import ENGINE_THREAD_PREFIX
from fencepost.engine.loops import Loops
from fencepost.engine.normalize import plain
from fencepost.engine.stopwatch import under_way
from fencepost.errors import ConfigError, DeadlineExceeded, Violation
from fencepost.failpoints import bind_listener, is_listening, replaced, report_blocked, watched
from fencepost.guard.callers import raising_line
from fencepost.guard.rules import guard
from fencepost.model.base import INDETERMINATE, LOCKED, Call, Operation, Raised, Ticket, follow, one_by_one, steps
from fencepost.model.explore import Scenario, way
from fencepost.program.tools import cancelled
from fencepost.reproducer import render as story
from fencepost.reproducer.literals import Example
from fencepost.storage.sqlite_files import fingerprint
from fencepost.target.functions import awaits, function_of
from fencepost.target.loader import Target
from fencepost.text import shorten
from fencepost.transitional import instruments

BUSY = re.compile(r"database (table |schema )?is locked|due to lock timeout|used memory > 'maxmemory'")
"""How SQLite, PostgreSQL and Redis say "not now", whatever error a library makes of it."""
MESSAGE_WIDTH = 100
LOOP = "different (event )?loop|event loop is closed|no running event loop|from async context|got bad yield"
"""How Python says that something of one event loop is used elsewhere, and how Trio says that this is not its own."""
_text = cache(str)


@dataclass(frozen=True)
class Snapshot:
    """Everything that a call can see: the storage, the time, and what earlier calls handed out; and those calls."""

    image: Any = field(default_factory=dict)
    time: float = START
    tickets: Mapping[Ticket, object] = field(default_factory=dict)
    made: tuple[Operation, ...] = ()


class Instance:
    """A context. Handles are opened when they are first used, by number; each has its own connection."""

    may_keep = True  # until a trial has failed on handles that stayed open

    def __init__(self, system: Target, folder: Path) -> None:
        self.system, self.folder, self.temporary = system, folder / "storage", set[str]()
        self.clock, self.watching = instruments.clock, ExitStack()
        self.handles: dict[int, Any] = {}
        self.threads: dict[int, ThreadPoolExecutor] = {}  # of the further handles, if they have any
        self.loops = Loops()
        self.rows: Any = None  # reads the tables while handles stay open
        self.uses_threads = not system.solution
        """In threads, as in other processes, their calls can wait, and a library may keep something for each one.
        The solution of an exercise keeps nothing: there, it would only take longer.
        """
        self.keeps = self.reused = False  # whether handles may stay open between trials, and whether they did
        self.observes = hasattr(system.subject, "observe")  # if not, it is asked the probes of its model
        self.is_baseline = False  # whether it only finds out what the system does without faults
        self.process = 0  # that which uses the handles: a copy of it calls ``forked`` first
        self.tickets: dict[Ticket, object] = {}
        self.snapshots, self.states = dict[tuple[Call, ...], Snapshot](), dict[tuple[Call, ...], set[Any]]()
        self.seen, self.reached, self.tried = dict[object, Any](), dict[object, bool](), Counter[object]()
        self.longest_sleep_s = 0.0
        self.tells: Callable[..., list[str]] = story.program  # makes a program of what was done
        self.making: list[story.Step] = []  # the calls that have not returned yet, and remarks on them
        self.way: list[
            Operation
        ] = []  # the calls that have led from a new storage to here, as long as no trial knows them

    def __enter__(self) -> Self:
        self.system.begin()
        self.watching.enter_context(instruments.watching(0, sql_follows_clock=hasattr(self.system.model, "wait")))
        self.watching.enter_context(self.clock.frozen())
        try:
            self.load(Snapshot())
            self.handle()
            self.snapshots[()] = self.save()
        except BaseException:
            self._stop_watching()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        try:
            self.close()
        finally:
            self._stop_watching()

    def _stop_watching(self) -> None:
        self.watching.close()

    @property
    def path(self) -> str:
        """What the system opens."""
        return str(self.system.storage.path(self.folder))

    def load(self, snapshot: Snapshot) -> None:
        """Put everything back to this snapshot."""
        if not self.keeps:
            self.close()
        self.reused = bool(self.handles)
        self.clock.move_to(snapshot.time)  # first, as a server forgets what has ended by its clock
        waited = (step.call.arguments[0] for step in snapshot.made if step.call.function == "wait")
        self.clock.storage_lag_s = sum(waited) if hasattr(self.system.subject, "wait") else 0
        self.system.storage.load(self.folder, snapshot.image, in_use=self.reused)
        self.clock.move_to(snapshot.time)  # a server whose clock was still running has taken ours along
        for file in filter(os.path.isfile, self._temporary() - self.temporary):
            os.unlink(file)  # an earlier trial has left it
        self.tickets = dict(snapshot.tickets)

    def save(self) -> Snapshot:
        """The handles are closed, so that no change is on its way."""
        self.close()
        self.temporary = self._temporary()
        return Snapshot(self.system.storage.save(self.folder), self.clock.now(), dict(self.tickets))

    def _temporary(self) -> set[str]:
        folder = os.path.join(os.path.dirname(self.folder), "tmp")
        return {f"{folder}/{name}" for name in os.listdir(folder)} if os.access(folder, os.R_OK) else set()

    def on_open_handles(self, trial: Callable[..., Any], *arguments: object, known: bool) -> Any:
        """Run the trial. If a similar one is ``known`` to be right, reuse the open handles: that saves time.
        If it fails on them, or returns nothing, run it again on new handles.
        """
        if known and self.may_keep and not self.system.alone:
            try:
                with replaced(self, "keeps", value=True):
                    if made := trial(*arguments):
                        return made
            except Exception:  # noqa: BLE001 - they remember something, or their storage cannot be changed under them
                self.may_keep = False
        with closing(self):
            return trial(*arguments)

    def was_tried(self, scene: Scenario, *how: object, times: int = 1) -> bool:
        """Whether a similar scene was disturbed in this way before, so many times."""
        self.tried[kind := (scene.sort, scene.after == scene.before, *how)] += 1
        return self.tried[kind] > times

    def looked_at(self, look: Callable[[Self, Scenario], Any], scene: Scenario) -> Any:
        """Run ``look`` on new handles. If used handles give another result, stop reusing handles."""
        found, self.may_keep = look(self, scene), self.may_keep and not isinstance(scene.call, story.Cancelled)
        if self.may_keep and self.on_open_handles(look, self, scene, known=True) != found:
            self.may_keep = False
        return found

    def go(self, scene: Scenario | None) -> Sequence[Operation]:
        """Go to where the scene begins, or to an empty storage. Returns the calls that lead there."""
        if scene and self.system.tables and scene.program not in self.snapshots:
            self.load(self.snapshots[()])
            with suppress(sqlite3.DatabaseError), self.system.tables.at(self.path) as rows:
                rows.write(scene.before)  # if its tables do not take that, the system must get there by itself
                way_there = way(self.system.model, self.system.model.empty, scene.program, scene.before)
                self.snapshots[scene.program] = replace(self.save(), made=tuple(way_there or ()))
        self.load(snapshot := self.after(scene.program if scene else ()))
        return snapshot.made

    def reaches(self, scene: Scenario) -> bool:
        """Whether the system comes to where the scene begins. If not, ``replay`` says so; nothing else begins there."""
        if (start := scene[:2]) not in self.reached and not self.system.tables:
            may_be_in = follow(self.system.model, one_by_one(self.go(scene)))
            self.reached[start] = scene.before in may_be_in and self.observe() in self.views(scene.before)
        return self.reached.get(start, True)

    def after(self, program: tuple[Call, ...]) -> Snapshot:
        """The snapshot after this program. It is kept, and the next one goes on from there."""
        if program not in self.snapshots:
            known = next(count for count in range(len(program), -1, -1) if program[:count] in self.snapshots)
            self.load(before := self.snapshots[program[:known]])
            self.way = [*before.made]
            for call in program[known:]:
                if self.can(call):  # an earlier one may have failed, and left no ticket: then the scene is not reached
                    self.way.append(Operation(call, self.call(call)))
            self.snapshots[program] = replace(self.save(), made=tuple(self.way))
        return self.snapshots[program]

    def handle(self, number: int = 0) -> Any:
        """The handle of this number; Wrong if the system cannot open it, as nobody is at work."""
        try:
            return self._in_its_thread(0 if number in self.handles else number, self._handle, number)
        except ConfigError:
            raise
        except Exception as error:  # noqa: BLE001 - whatever it is, nobody has a reason for it
            self._own(error)
            problem = f"raises {type(error).__name__}: {shorten(str(error), 3 * MESSAGE_WIDTH)} ({raising_line(error)})"
            if self.is_baseline or not (self.snapshots or self.system.solution):
                raise ConfigError(f"open({self.path!r}) {problem}", [self._storage_hint()]) from None
            program = story.program(self.system.subject, [], handles=number + 1)
            headline = f"open({story.where(self.system.subject)!r}) {problem}"
            raise Violation(headline, program).having(operation="open") from None

    def _storage_hint(self) -> str:
        given = f"the URL of a {self.system.storage.kind} server" if self.system.storage.kind else "the path of a file"
        return f"# open() was given {given}. To choose, set STORAGE = 'files', 'postgresql' or 'redis'."

    def under_way(self, call: object) -> under_way:
        return under_way(_text(call) if self.system.solution else str(call), on_reused_handle=self.reused)

    def open_two(self) -> int:
        """Open the first two handles; how many places the first one has come to meanwhile."""
        places = list[str]()
        with watched(places.append):
            self.handle(0)
        self.handle(1)
        return len(places)

    def _own(self, error: BaseException) -> None:
        """ConfigError if the error is a mistake of the file that calls the library."""
        if self.loops and isinstance(error, RuntimeError) and re.search(LOOP, str(error), re.IGNORECASE):
            advice = "whatever needs the event loop, which is that of asyncio, an async def must do, and begin in open"
            raise ConfigError(f"{error}: {advice}") from None
        if not self.system.solution and (mistake := story.mistake(self.system.subject, error)):
            raise ConfigError(mistake) from error

    def _handle(self, number: int) -> Any:
        number = 0 if self.system.alone else number
        if number not in self.handles:
            with self.under_way("open('queue.db')"):
                function = function_of(self.system.subject, "open")
                handle = function(self.path)
                handle = self.handles[number] = self.loops.awaited(handle) if function.is_coroutine else handle
            must = inspect.isawaitable(handle) and not type(handle).__module__.startswith("redis.")  # those need not
            if function.is_coroutine and must and not self.snapshots and not awaits(function):
                raise ConfigError(f"{function.line}: open returns something that must be awaited there")
            self.process = os.getpid()
        elif self.system.forks and self.process != os.getpid() and hasattr(self.system.subject, "forked"):
            self.process = os.getpid()
            self.system.subject.forked(self.handles[number])
        return self.handles[number]

    def close(self) -> None:
        self.rows = self.rows and self.rows.con.close()
        while self.handles:
            number, handle = self.handles.popitem()
            self._in_its_thread(number, self._close, handle)
        for number in [0, *self.threads] if self.loops else []:
            self._in_its_thread(number, self.loops.end, self.system.storage, self.folder)
        while self.threads:
            self.threads.popitem()[1].shutdown()

    def _close(self, handle: Any) -> None:
        with self.under_way("close(q)"), suppress(*[Exception] * self.reused):
            self.loops.awaited(self.system.subject.close(handle))

    def in_thread(self, number: int, function: Callable[..., Any], *arguments: object) -> Future[Any]:
        """Begin it in the thread of this further handle."""
        if number not in self.threads:
            self.threads[number] = ThreadPoolExecutor(1, ENGINE_THREAD_PREFIX, bind_listener)
        return self.threads[number].submit(function, *arguments)

    def _in_its_thread(self, number: int, function: Callable[..., Any], *arguments: object) -> Any:
        """What it returns in the thread of the handle of this number; the first has that of the check itself."""
        if number <= 0 or self.system.alone or not self.uses_threads:
            return function(*arguments)
        return self.in_thread(number, function, *arguments).result()

    def can(self, call: Call) -> bool:
        """Whether the tickets that it shows have been handed out."""
        return not any(isinstance(each, Ticket) and each not in self.tickets for each in call.arguments)

    def call(self, call: Call, handle: int = 0) -> object:
        """Make the call on this handle and return its reply; every error is a reply."""
        return self._in_its_thread(handle, self.call_here, call, handle)

    def call_here(self, call: Call, handle: int) -> object:
        """The same in the thread of the handle."""
        if not self.system.solution:
            self.clock.advance(0.001)  # no two calls at the same instant: some libraries take the time for an order
        if call.function == "wait":
            self.clock.advance(*call.arguments)
            if hasattr(self.system.subject, "wait"):
                self.loops.awaited(self.system.subject.wait(self.path, *call.arguments))
                self.clock.storage_lag_s += call.arguments[0]
            return None
        if isinstance(call, story.Cancelled):
            count, cut = self.disturbed(cancelled, call.moments, Call(*call), (), call.patience_s, handle)
            call.came.value += (came := count >= call.moments[0])
            return INDETERMINATE if came else cut.done.result
        self.making.append(done := Operation(call, INDETERMINATE, handle))
        try:
            return self._made(call, handle)
        finally:
            self.making.remove(done)  # it need not be the last one

    def _made(self, call: Call, handle: int) -> object:
        outside = sys.exception()
        try:
            opened = self._handle(handle)
            with self.under_way(call):
                if self.system.solution:  # it has no tickets, no coroutines and no clock
                    return getattr(self.system.subject, call.function)(opened, *call.arguments)
                with self.clock.skipping_sleeps(self.longest_sleep_s):
                    reply = self.loops.awaited(self._begun(call, opened))
        except (KeyboardInterrupt, SystemExit, DeadlineExceeded, ConfigError):  # ours, or one that no call may raise
            raise
        except BaseException as error:  # noqa: BLE001 - whatever it is, it is a reply
            return self._failed(error, outside)
        return without_ticket(self.system, call, reply, self.tickets)

    def disturbed(
        self, tool: Any, moments: Sequence[int], call: Call, others: Sequence[Call], patience_s: float = 0, on: int = 0
    ) -> tuple[int, story.Cut]:
        """Let a tool for coroutines make the call, and the others beside it, all ``on`` one handle. How many moments
        there were, and the calls that were made; one that was cancelled has no reply.
        """
        made, opened = [Operation(each, INDETERMINATE) for each in (call, *others)], self._handle(on)
        scope = sys.modules["anyio"].CancelScope if "anyio" in sys.modules and tool is cancelled else None
        more = ["scope=anyio.CancelScope"] if scope else []  # its users shield their clean-up from these
        self.making.append(cut := story.Cut(tool, ", ".join(map(str, moments)), made[0], made[1:], more))

        async def first() -> None:
            made[0] = Operation(call, await self._make(call, opened))

        async def other() -> None:
            del made[1:]
            made.extend([Operation(each, await self._make(each, opened)) for each in others if self.can(each)])

        if not is_listening():
            instruments.untrace_shared_connections()
        with self.under_way(f"{tool.__name__}({call})"):
            options = {"other": other if others else None, "patience_s": patience_s, "scope": scope}
            count = self.loops.awaited(await_polling(tool(first, *moments, **options), report_blocked))
        self.making.remove(cut)
        return count, cut._replace(done=made[0], others=made[1:])

    async def _make(self, call: Call, opened: Any) -> object:
        """The same for a coroutine, in a task beside others that use this handle. It may be cancelled."""
        try:
            reply = await self._begun(call, opened)
        except Exception as error:  # noqa: BLE001 - as above
            return self._failed(error, None)
        return without_ticket(self.system, call, reply, self.tickets)

    def _begun(self, call: Call, opened: Any) -> Any:
        """What its function returns at once."""
        return function_of(self.system.subject, call.function)(opened, *arguments_of(call, self.tickets))

    def _failed(self, error: BaseException, outside: BaseException | None) -> object:
        """The error as a reply. ``outside``: what we are handling is no cause of it."""
        self._own(error)
        # An exercise says that this error comes from the database; an own system may make another one of it.
        told = causes(error) if not self.system.solution or isinstance(error, sqlite3.Error) else [error]
        if any(BUSY.search(str(each)) for each in takewhile(lambda each: each is not outside, told)):
            return LOCKED
        return Raised(type(error).__name__, shorten(str(error), MESSAGE_WIDTH))

    def observe(self) -> Any:
        """What is there now, for a handle that has had no part in it; the storage is of no use afterwards."""
        if self.keeps:
            return self.look()
        self.close()
        with closing(self) if self.observes else nullcontext():
            return self.look()

    def look(self) -> Any:
        """The same while handles are open. In tables, and on reused handles, the same bytes are looked at once."""
        content = (self.system.tables or self.keeps) and fingerprint(self.path)
        key = content, self.system.tables or self.clock.now()
        if content and key in self.seen:
            return self.seen[key]
        if self.keeps and self.system.tables:
            self.rows = self.rows or self.system.tables.at(self.path)
            seen = self.rows.read()
        elif self.observes:
            with self.under_way("observe('queue.db')"), guard.setup():
                seen = self.loops.awaited(self.system.subject.observe(self.path))
                seen = plain(seen) if self.system.plain else seen
        else:
            seen = tuple(self.call(call, -self.keeps) for call in self.system.model.probes)
        return self.seen.setdefault(key, seen) if content else seen

    def views(self, state: Any) -> Sequence[Any]:
        """What ``observe`` may return if the system is in this state."""
        if self.observes or self.system.plain:
            return [self.system.model.view(state)]
        possible: list[tuple[Any, tuple[object, ...]]] = [(state, ())]
        for call in self.system.model.probes:
            ways = ((step, replies) for before, replies in possible for step in steps(self.system.model, before, call))
            possible = [(after, (*replies, reply)) for (after, reply), replies in ways]
        return [replies for _, replies in possible]


def arguments_of(call: Call, tickets: Mapping[Ticket, object]) -> list[object]:
    """The values that the real function gets after the handle."""
    arguments = [tickets[each] if isinstance(each, Ticket) else each for each in call.arguments]
    return [copy.deepcopy(each.value) if isinstance(each, Example) else each for each in arguments]


def without_ticket(system: Target, call: Call, reply: Any, tickets: dict[Ticket, object]) -> object:
    """The reply as the model knows it. What the call has handed out is added to ``tickets``."""
    if any(map(inspect.isawaitable, reply if isinstance(reply, tuple) else [reply])):
        line = function_of(system.subject, call.function).line
        raise ConfigError(f"{line}: {call.function} returns something that must be awaited: write await before it")
    if system.plain:
        if call.ticket is not None and reply:
            tickets[call.ticket] = reply
        return plain(reply)
    if call.ticket is not None and reply is not None:
        if not isinstance(reply, tuple) or len(reply) != 2:
            line = function_of(system.subject, call.function).line
            raise ConfigError(f"{line}: {call.function} must return None or (reply, ticket); it returns {reply!r}")
        reply, tickets[call.ticket] = reply
    return reply


def causes(error: BaseException | None) -> Iterator[BaseException]:
    """The error, and those that it came of: a rollback may fail because there was nothing to roll back."""
    while error is not None:
        yield error
        error = error.__context__
