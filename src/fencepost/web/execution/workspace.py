"""Connects checkpoints with the copies, for an examiner and for a regression test alike."""

from dataclasses import dataclass

from fencepost.storage.redis.own_server import is_server_installed
from fencepost.storage.sql.effects import Isolation
from fencepost.web.adapters.orms.base import Address
from fencepost.web.data.options import Options
from fencepost.web.data.production_settings import ISOLATION_LEVEL
from fencepost.web.execution.database.copies import Copies, Copy
from fencepost.web.execution.replayer import Replayer
from fencepost.web.replay.messages import ReplaySetup


@dataclass(frozen=True)
class Workspace:
    copies: Copies
    scratch: str
    """The only directory that replays may write."""
    options: Options

    def copy_for(self, replayer: Replayer) -> Copy:
        """Return a copy with the tables of a request. If there is none yet, its checkpoint creates them."""
        snapshot = replayer.recording.snapshot
        copy = self.copies.copy_for(snapshot, lambda address: replayer.create_tables(self._setup(replayer, address)))
        is_overridden = ISOLATION_LEVEL in self.options.settings  # the ORM asks for that level by itself
        copy.set_default_isolation(Isolation.READ_COMMITTED if is_overridden else snapshot.isolation)
        return copy

    def prepare(self, replayer: Replayer, copy: Copy) -> None:
        replayer.prepare(self._setup(replayer, copy.address))

    def _setup(self, replayer: Replayer, address: Address) -> ReplaySetup:
        options = self.options
        orm = replayer.recording.orm
        return ReplaySetup(orm, address, options.settings, self.scratch, options.effects, is_server_installed())
