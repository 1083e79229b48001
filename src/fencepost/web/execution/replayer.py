"""The examiner's side of a checkpoint: it points the checkpoint at a copy of the database, and starts replays."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import cast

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
from fencepost.web.execution.branches import Branch, PreparedBranches, receive_in_time
from fencepost.web.execution.database.copies import Copies, Copy
from fencepost.web.replay.files.overlay import execution_directory, has_changes
from fencepost.web.replay.messages import CreateTables, Executing, ForkWithEdits, ReplaySetup, StartReplay
from fencepost.web.replay.warmup import Loadable


class Replayer:
    """One job's handle to a checkpoint, which makes its request any number of times. Call ``close`` last."""

    def __init__(self, recording: RecordedUnit, channel: Channel) -> None:
        self.recording = recording
        self.needs_transaction = False
        """See ``Production.needs_transaction``."""
        self._branch = Branch(channel, recording.session, user=self)
        self._obstacle: NotExamined | None = None
        self._replay_lifelines: set[Channel] = set()

    def close(self) -> None:
        self.end_replays()
        self._branch.leave(self)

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

    def prepare(self, setup: ReplaySetup, shared: PreparedBranches | None = None) -> None:
        """Point the checkpoint at a copy. That is possible only once."""
        if self._obstacle is not None:
            raise self._obstacle
        if self._branch.setup == setup:
            return
        if self._branch.setup is not None:
            raise NotExamined("has a test that changes the database schema between its requests")
        if shared and (prepared := shared.find(self.recording.session, setup)):
            self._branch.leave(self)
            self._branch = prepared
            prepared.users.add(self)
        else:
            try:
                self._branch.prepare(setup)
            except NotExamined as obstacle:
                self._obstacle = obstacle
                self.close()
                raise
        if shared:
            shared.note_use(self._branch)

    def edited(self, edits: Remedy) -> Replayer:
        """Return a replayer for the same request and the same copy, with edited code. The caller must close it."""
        ours, theirs = Channel.pair()
        twin = Replayer(self.recording, ours)
        twin.needs_transaction = self.needs_transaction
        twin._branch.setup = self._branch.setup
        try:
            with contextlib.closing(theirs):
                self._branch.send(ForkWithEdits(edits), [theirs])
            receive_in_time(ours)
        except NotExamined:
            twin.close()
            raise
        return twin

    def discard_written_files(self) -> None:
        """Undo what replays have written, including those of other requests in the same workspace."""
        remove_tree(Path(execution_directory(self._scratch)))

    def has_written_files(self) -> bool:
        """Return whether ``discard_written_files`` would undo anything."""
        return has_changes(self._scratch)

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
        warm_up, self._branch.warm_up = self._branch.warm_up, []
        message = StartReplay(
            elapsed_s, warm_up, translation, checks_invariants, task, watched, self.needs_transaction, amendment
        )
        return self._fork(message)

    def note_loaded(self, loadables: Sequence[Loadable]) -> None:
        self._branch.warm_up += loadables

    @property
    def _scratch(self) -> str:
        assert self._branch.setup is not None  # only a prepared checkpoint has replays
        return self._branch.setup.scratch

    def _create_tables(self, request: CreateTables) -> OrmSchema:
        with self._fork(request) as fork:
            while isinstance(message := receive_in_time(fork), Executing):
                fork.send(None)
            return cast("OrmSchema", message)

    @contextlib.contextmanager
    def _fork(self, message: object) -> Iterator[Channel]:
        ours, theirs = Channel.pair()
        lifeline, their_lifeline = Channel.pair()
        self._replay_lifelines.add(lifeline)
        try:
            with contextlib.closing(theirs), contextlib.closing(their_lifeline):
                self._branch.send(message, [theirs, their_lifeline])
            yield ours
        finally:
            self._replay_lifelines.remove(lifeline)
            lifeline.close()
            ours.close()


@dataclass(frozen=True)
class Workspace:
    """Connects checkpoints with the copies, for an examiner and for a regression test alike."""

    copies: Copies
    scratch: str
    """The only directory that replays may write."""
    options: Options
    edits: Remedy = ()
    branches: PreparedBranches | None = None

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
        replayer.prepare(self._setup(replayer, copy.address), self.branches)

    def _setup(self, replayer: Replayer, address: Address) -> ReplaySetup:
        options = self.options
        orm = replayer.recording.orm
        return ReplaySetup(
            orm, address, options.settings, self.scratch, options.effects, is_server_installed(), self.edits
        )
