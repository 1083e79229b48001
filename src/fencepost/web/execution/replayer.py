"""The examiner's side of a checkpoint: it points the checkpoint at a copy of the database, and starts replays."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

from fencepost.storage.files.directory import remove_tree
from fencepost.storage.redis.own_server import is_server_installed
from fencepost.storage.sql.effects import Isolation
from fencepost.web.adapters.orms.base import Address
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.channel import Channel
from fencepost.web.data.edits import Remedy, UniqueConstraint
from fencepost.web.data.obstacles import Aborted, Blocked, NotExamined
from fencepost.web.data.options import Options
from fencepost.web.data.production_settings import ISOLATION_LEVEL
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.schemas import OrmSchema
from fencepost.web.data.translation import Translation
from fencepost.web.data.units import FunctionName
from fencepost.web.execution.database.copies import Copies, Copy
from fencepost.web.replay.files.overlay import execution_directory
from fencepost.web.replay.messages import CreateTables, Executing, Prepare, ReplaySetup, StartReplay
from fencepost.web.replay.warmup import Loadable

SILENCE_TIMEOUT_S = 120.0
"""How long a checkpoint may take to prepare itself, or a migration to get to its next statement."""


class Replayer:
    """A handle to a checkpoint, which makes its request any number of times. ``close`` ends it and its forks."""

    def __init__(self, recording: RecordedUnit, channel: Channel) -> None:
        self.recording = recording
        self.needs_transaction = False
        """See ``Production.needs_transaction``."""
        self._channel = channel
        self._setup: ReplaySetup | None = None
        self._warm_up: list[Loadable] = []
        self._obstacle: NotExamined | None = None
        self._replay_lifelines: set[Channel] = set()
        self._lifeline, theirs = Channel.pair()
        with contextlib.closing(theirs), contextlib.suppress(OSError):  # the next message fails, too
            channel.send(None, [theirs])

    def close(self) -> None:
        self._lifeline.close()
        self._channel.close()

    def end_replays(self) -> None:
        """Kill the replays that are still running. Any thread may call this."""
        for lifeline in list(self._replay_lifelines):
            lifeline.close()

    def create_tables(self, setup: ReplaySetup) -> OrmSchema:
        """Let the ORM create its tables.

        A migration that writes a file, hangs or exits ends its fork, so the ORM gets a second one to do without.
        """
        snapshot = self.recording.snapshot
        try:
            return self._create_tables(CreateTables(setup, snapshot))
        except (Blocked, Aborted) as obstacle:
            return self._create_tables(CreateTables(setup, snapshot, migration_failure=f"one of them {obstacle}"))

    def prepare(self, setup: ReplaySetup) -> None:
        """Point the checkpoint at a copy. That is possible only once."""
        if self._obstacle is not None:
            raise self._obstacle
        if self._setup is None:
            try:
                _send(self._channel, Prepare(setup))
                _receive_in_time(self._channel)
            except NotExamined as obstacle:
                self._obstacle = obstacle
                self.close()
                raise
            self._setup = setup
        elif setup != self._setup:
            raise NotExamined("has a test that changes the database schema between its requests")

    def discard_written_files(self) -> None:
        """Undo what replays have written, including those of other requests in the same workspace."""
        assert self._setup is not None  # only a prepared checkpoint has replays
        remove_tree(Path(execution_directory(self._setup.scratch)))

    def replay(
        self,
        elapsed_s: float,
        translation: Translation,
        *,
        amendment: Amendment | None = None,
        checks_invariants: bool = False,
        task: bytes | None = None,
        watched: FunctionName | None = None,
    ) -> contextlib.AbstractContextManager[Channel]:
        """Start a replay, and return the channel to it."""
        warm_up, self._warm_up = self._warm_up, []
        message = StartReplay(
            elapsed_s, warm_up, translation, checks_invariants, task, watched, self.needs_transaction, amendment
        )
        return self._fork(message)

    def note_loaded(self, loadables: Sequence[Loadable]) -> None:
        self._warm_up += loadables

    def _create_tables(self, request: CreateTables) -> OrmSchema:
        with self._fork(request) as fork:
            while isinstance(message := _receive_in_time(fork), Executing):
                fork.send(None)
            return cast("OrmSchema", message)

    @contextlib.contextmanager
    def _fork(self, message: object) -> Iterator[Channel]:
        ours, theirs = Channel.pair()
        lifeline, their_lifeline = Channel.pair()
        self._replay_lifelines.add(lifeline)
        try:
            with contextlib.closing(theirs), contextlib.closing(their_lifeline):
                _send(self._channel, message, [theirs, their_lifeline])
            yield ours
        finally:
            self._replay_lifelines.remove(lifeline)
            lifeline.close()
            ours.close()


def _receive_in_time(channel: Channel) -> Any:
    """Like ``receive``, with a timeout. A replay needs no such timeout, since the scheduler has its own."""
    if not channel.is_ready(SILENCE_TIMEOUT_S):
        raise Aborted("hangs in a fork of the test process, perhaps on a lock that another thread was holding")
    return receive(channel)


def receive(channel: Channel) -> Any:
    """Return the next message of a checkpoint or a replay. Raise ``NotExamined`` if it has given up."""
    try:
        message = channel.receive()
    except EOFError:
        raise Aborted("exits or gets killed when it is replayed, perhaps for lack of memory") from None
    if isinstance(message, NotExamined):
        raise message
    return message


def _send(channel: Channel, message: object, attachments: Sequence[Channel] = ()) -> None:
    try:
        channel.send(message, attachments)
    except OSError:
        raise Aborted("cannot be replayed: the fork of its test has died, perhaps for lack of memory") from None


@dataclass(frozen=True)
class Workspace:
    """Connects checkpoints with the copies, for an examiner and for a regression test alike."""

    copies: Copies
    scratch: str
    """The only directory that replays may write."""
    options: Options
    edits: Remedy = ()

    def copy_for(self, replayer: Replayer) -> Copy:
        """Return a copy with the tables of a request. If there is none yet, its checkpoint creates them."""
        snapshot = replayer.recording.snapshot
        constraints = [edit for edit in self.edits if isinstance(edit, UniqueConstraint)]
        copy = self.copies.copy_for(
            snapshot, lambda address: replayer.create_tables(self._setup(replayer, address)), constraints
        )
        is_overridden = ISOLATION_LEVEL in self.options.settings  # the ORM asks for that level by itself
        copy.set_default_isolation(Isolation.READ_COMMITTED if is_overridden else snapshot.isolation)
        return copy

    def prepare(self, replayer: Replayer, copy: Copy) -> None:
        replayer.prepare(self._setup(replayer, copy.address))

    def _setup(self, replayer: Replayer, address: Address) -> ReplaySetup:
        options = self.options
        orm = replayer.recording.orm
        return ReplaySetup(
            orm, address, options.settings, self.scratch, options.effects, is_server_installed(), self.edits
        )
