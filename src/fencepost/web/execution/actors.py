"""Lets a replay take part in a schedule. Its statements become steps in the proxy, and everything else does here."""

import contextlib
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Self, assert_never

from fencepost.base.call_sites import CallStack
from fencepost.schedules.actor import Actor, current_actor
from fencepost.schedules.executions import Response
from fencepost.schedules.footprints import OPAQUE, Access, Region, Space
from fencepost.storage.sql.queries.parameters import parameter_columns
from fencepost.web.adapters.orms.variables import Variables
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.translation import Translation
from fencepost.web.data.units import Ending, FunctionName, Message, Outcome, Retry
from fencepost.web.execution.branches import receive
from fencepost.web.execution.redis import RedisRelay, SharedKeys, is_timeout_set_by_library
from fencepost.web.execution.replayer import Replayer
from fencepost.web.replay.invariants import Violations
from fencepost.web.replay.messages import (
    CacheAccess,
    CacheChange,
    CacheEntry,
    CacheKey,
    Crash,
    Effect,
    EffectKind,
    Executing,
    FileFailure,
    InjectedError,
    Keeping,
    MockedLock,
    Probing,
    QueuedTask,
    RedisPacket,
    Responded,
    Retrying,
    Sleeping,
    Taking,
    Translating,
)

CRASHED = "crashed"
CACHED_FOR_GOOD = "cached for good"
"""Marks a step that has set a cache entry or a Redis key which never expires, as a lock without a timeout is."""
MAX_POLLS = 200
"""How often a replay may sleep while it waits for a lock in a cache or in Redis. Then it is ended, as by a gateway.

The scheduler lets it get this far only if no other replay can release the lock. For redis-py's lock, it is 20 s.
"""

CACHE_REGION = "(cache)"
_TIMED_OUT = Outcome(Ending.FAILED, "no answer", verb="gives", error="waits for a lock that is never released")

_Question = Executing | Effect | CacheAccess | CacheChange | MockedLock | RedisPacket | Sleeping | Translating


@dataclass(frozen=True)
class ActorPart:
    """The part that one actor plays in a run: which request it makes, as which user, and where it crashes."""

    replayer: Replayer
    crashes_after: int | None = None
    """The number of steps after which its process dies, or it gets an exception if only that makes it run again."""
    delay_s: float = 0
    """How much later than in the test it happens."""
    translation: Translation = field(default_factory=dict, hash=False)
    """The values that make this the request of another user, or for other rows. Empty for that of the test."""
    amendment: Amendment | None = None
    checks_invariants: bool = False
    """Whether it calls the user's invariants in place of the request."""
    task: QueuedTask | None = None
    """A task that the request has enqueued, which this actor runs in place of the request."""
    watched: FunctionName | None = None
    """A function whose variables it reports."""


@dataclass(frozen=True)
class ActorResult:
    """The result of an actor. The oracle compares what the client and the outside world can tell apart."""

    outline: str
    effect_names: tuple[str, ...]
    effects: tuple[Effect, ...] = field(compare=False)
    """Its mails, tasks and outgoing calls."""
    logins: int = field(compare=False)
    response: Outcome | None = field(compare=False)
    """Its outcome, or None after a crash."""
    violations: Violations = field(default_factory=dict, compare=False, repr=False)
    """The broken invariants, if this actor has checked them."""
    mocked_locks: frozenset[str] = field(default=frozenset(), compare=False, repr=False)
    variables: Variables = field(default_factory=dict, compare=False, repr=False)

    @property
    def has_failed(self) -> bool:
        return self.response is not None and self.response.has_failed


@dataclass
class SharedState:
    """What the replays of one execution share, apart from the database."""

    started: float = field(default_factory=time.monotonic)
    cache: dict[CacheKey, CacheEntry] = field(default_factory=dict)
    """The entries that have changed."""
    redis: SharedKeys = field(default_factory=SharedKeys)
    tasks: dict[str, bytes] = field(default_factory=dict)
    """The message of the first task of each name that has been enqueued."""
    undelivered: dict[Replayer, Sequence[Message]] = field(default_factory=dict)
    """What each task that has crashed has left in its queue."""
    begun: int = 0
    """How many replays have begun."""
    ended: int = 0
    ended_pids: set[int] = field(default_factory=set)

    def copy(self) -> Self:
        """Return the state for another execution that goes on from here."""
        assert not self.redis.is_in_use, "the keys are in the server, and cannot be copied"
        return replace(
            self,
            cache=dict(self.cache),
            redis=SharedKeys(),
            tasks=dict(self.tasks),
            undelivered=dict(self.undelivered),
            ended_pids=set(self.ended_pids),
        )


class Relay:
    """Runs one replay for the current actor."""

    def __init__(self, part: ActorPart, shared: SharedState) -> None:
        actor = current_actor()
        assert actor is not None  # a host creates the relay
        actor.remote_stack = ()  # from now on, what this thread does is not the work of the application
        self._actor: Actor = actor
        self._part = part
        self._shared = shared
        self._effects: list[Effect] = []
        self._cache_keys: set[CacheKey] = set()
        self._redis = RedisRelay(actor, shared.redis, part.replayer.recording.redis_keys)
        self._has_tried_in_vain = False
        """Whether the last message has used a cache or Redis, and has changed nothing."""
        self._polls = 0
        self._retry = part.replayer.recording.delivery.retry
        self._has_injected_error = False
        self._mocked_locks: set[str] = set()
        self._violations: Violations = {}
        self._variables: Variables = {}
        self._undelivered: Sequence[Message] = ()
        self._previous: object = None
        self._ended_before = shared.ended

    def run(self) -> ActorResult:
        self._begin()
        with contextlib.closing(self._redis):
            response = self._relay()
        self._shared.ended += 1
        if response is None:
            self._shared.undelivered[self._part.replayer] = self._undelivered
        effects = tuple(effect for effect in self._effects if effect.kind is not EffectKind.LOGIN)
        return ActorResult(
            outline=response.outline if response else CRASHED,
            effect_names=tuple(effect.call.name for effect in self._effects),
            effects=effects,
            logins=len(self._effects) - len(effects),
            response=response,
            violations=self._violations,
            mocked_locks=frozenset(self._mocked_locks),
            variables=self._variables,
        )

    def _begin(self) -> None:
        if not self._shared.begun:
            self._part.replayer.discard_written_files()  # those of an earlier execution
        self._shared.begun += 1

    def _relay(self) -> Outcome | None:
        part = self._part
        elapsed_s = time.monotonic() - self._shared.started + part.delay_s
        task = self._take_task()
        replay = part.replayer.replay(
            elapsed_s,
            part.translation,
            amendment=part.amendment,
            checks_invariants=part.checks_invariants,
            task=task,
            watched=part.watched,
        )
        with replay as channel:
            while True:
                message = receive(channel)
                if isinstance(message, Responded | Crash):
                    self._shared.ended_pids.add(message.pid)
                if isinstance(message, Responded):
                    part.replayer.note_loaded(message.loaded)
                    if message.file_failure is not None:
                        self._require_own_fault(message.file_failure)
                    self._violations = message.violations
                    self._variables = message.variables
                    is_unacknowledged = self._retry is Retry.AFTER_KILL and self._has_reached_crash_point
                    return None if is_unacknowledged else message.outcome
                if isinstance(message, Crash):
                    self._expire_cache_entries()
                    self._redis.expire_keys()
                    return _TIMED_OUT if self._polls > MAX_POLLS else None
                channel.send(self._reply_to(message))

    def _reply_to(self, message: _Question | Probing | Taking | Keeping | Retrying) -> object:
        """Return the reply to a message, or a fault. A message that is only bookkeeping gets no fault."""
        match message:
            case Probing():
                return message.pid in self._shared.ended_pids
            case Taking():
                return self._shared.undelivered.pop(self._part.replayer, ())
            case Keeping():
                self._undelivered = message.messages
                return None
            case Retrying():
                if self._has_injected_error:  # the crash that follows is no kill
                    self._undelivered = message.messages
                fault = self._fault(message)
                if fault is None:
                    self._wait_for_retry(message)
                return fault
        return self._fault(message) or self._handle(message)

    def _take_task(self) -> bytes | None:
        """Return the message of the task that this actor runs, if any.

        Its arguments may be random, so take those of this execution if the request has got that far.
        """
        task = self._part.task
        if task is None:
            return None
        self._take_step("takes the task from the queue", ())
        return self._shared.tasks.get(task.name, task.message)

    def _require_own_fault(self, failure: FileFailure) -> None:
        """Give up if a replay may have failed only because of its test, or because of a race in the files.

        Two requests may use one name only because the test has frozen the clock, or has mocked a random value.
        """
        if failure.is_lost:
            raise NotExamined(f"needs the file {failure.path}, which its test has removed or replaced")
        has_overlapped = self._shared.begun > self._ended_before + 1
        if has_overlapped:
            raise NotExamined(f"collides with another request in {failure.path}, and races in files are not explored")

    @property
    def _has_reached_crash_point(self) -> bool:
        limit = self._part.crashes_after
        return limit is not None and self._actor.step_count >= limit

    def _fault(self, message: object) -> Crash | InjectedError | None:
        """Return the reply that injects a fault, if it is time for one.

        A task that only an exception makes run again gets that exception instead of a crash. It is ended, and counts as
        crashed, when it asks its queue for a retry. If it never does, it has its ordinary outcome.
        """
        if self._polls > MAX_POLLS:
            return Crash()
        if self._has_injected_error:
            return Crash() if isinstance(message, Retrying) else None
        if not self._has_reached_crash_point or isinstance(message, CacheChange):
            return None
        if self._retry is Retry.AFTER_EXCEPTION:
            self._has_injected_error = isinstance(message, Executing | Effect)
            return InjectedError("the connection was lost") if self._has_injected_error else None
        return None if isinstance(message, RedisPacket) and is_timeout_set_by_library(message) else Crash()

    def _handle(self, message: _Question) -> object:
        """Return the reply."""
        actor = self._actor
        previous = self._previous
        if not isinstance(message, CacheChange):
            self._previous = message
        had_tried_in_vain = self._has_tried_in_vain
        self._has_tried_in_vain = isinstance(message, CacheAccess)  # unless a change follows
        match message:
            case Executing():
                actor.remote_stack = message.stack
            case Translating():
                return parameter_columns(message.sql)
            case Effect():
                self._take_effect(message)
            case MockedLock():
                self._mocked_locks.add(message.name)
            case CacheAccess():
                self._access_cache(message, previous)
                return self._shared.cache
            case CacheChange():
                self._change_cache(message.entries)
            case RedisPacket():
                return self._use_redis(message)
            case Sleeping():
                actor.note_sleep()
                return self._note_poll(is_poll=had_tried_in_vain)
            case _:
                assert_never(message)
        return None

    def _take_step(self, text: str, stack: CallStack, details: object = None) -> None:
        self._actor.remote_stack = stack
        with self._actor.step(text):
            self._actor.respond(Response(details=details))

    def _wait_for_retry(self, retrying: Retrying) -> None:
        """Wait until the retry of a task is due.

        A delay outlasts the other replay. Otherwise a task could use up its retries while that one is paused.
        """
        self._undelivered = retrying.messages
        if not retrying.is_delayed:
            return
        self._actor.remote_stack = ()
        with self._actor.step("waits for its retry"):
            self._actor.touch({OPAQUE})  # any step may begin or end the other replay
            while self._shared.begun > self._shared.ended + 1:
                if not self._actor.wait_for_lock(can_time_out=True):  # the other one waits, too
                    break
            self._actor.respond(Response())

    def _note_poll(self, *, is_poll: bool) -> bool:
        """Count a sleep that follows a failed attempt at a lock, and return whether this is such a poll."""
        if is_poll:
            self._polls += 1
        return is_poll

    def _take_effect(self, effect: Effect) -> None:
        self._take_step(str(effect.call), effect.stack, details=effect)
        self._effects.append(effect)
        if effect.task is not None:
            self._shared.tasks.setdefault(effect.task.name, effect.task.message)

    def _access_cache(self, access: CacheAccess, previous: object) -> None:
        if not continues_memoization(access, previous):
            # The first word must be the same in all executions, and a key may be random.
            self._take_step(" ".join([f"{access.owner}.{access.operation}", *map(repr, access.keys)]), access.stack)
        regions = [Region.of(CACHE_REGION, location=access.location, key=key) for key in access.keys]
        regions = regions or [Region.of(CACHE_REGION, location=access.location)]
        self._actor.touch(_cache_access(region, writes=not access.keys) for region in regions)

    def _use_redis(self, packet: RedisPacket) -> bytes:
        result = self._redis.execute(packet)
        self._has_tried_in_vain = not result.has_changed
        if result.has_written_for_good:
            self._actor.mark(CACHED_FOR_GOOD)
        return result.responses

    def _change_cache(self, entries: Mapping[CacheKey, CacheEntry]) -> None:
        regions = [Region.of(CACHE_REGION, location=key.location, key=key.name) for key in entries]
        self._actor.touch(_cache_access(region, writes=True) for region in regions)
        self._shared.cache.update(entries)
        self._cache_keys.update(entries)
        if any(entry.value is not None and entry.expires_at is None for entry in entries.values()):
            self._actor.mark(CACHED_FOR_GOOD)

    def _expire_cache_entries(self) -> None:
        """Delete the entries with a timeout that this replay has set.

        A lock with a timeout outlasts its holder only for a while, so let the retry come after that.
        """
        for key in self._cache_keys:
            if self._shared.cache[key].expires_at is not None:
                self._shared.cache[key] = CacheEntry(None)


def continues_memoization(access: CacheAccess, previous: object) -> bool:
    """Return whether an access belongs to the step of the previous message.

    Flask-Caching keeps a version for each memoized function, which it reads before a result, and replaces in order to
    forget all results. A request may forget dozens in a row, and a switch between those would only cost schedules.
    """
    if not isinstance(previous, CacheAccess) or not _is_about_versions(previous):
        return False
    return _is_about_versions(access) or (previous.operation, access.operation) == ("get_many", "get")


def _is_about_versions(access: CacheAccess) -> bool:
    return bool(access.keys) and all(key.endswith("_memver") for key in access.keys)


def _cache_access(region: Region, *, writes: bool) -> Access:
    # In the space of data, a write to anything but a table would make the executor read all tables.
    return Access(Space.LOCK, region, writes)
