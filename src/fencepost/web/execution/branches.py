"""The examiner's side of the branches of checkpoints, which the jobs of one examiner share once they are prepared.

A request takes part in several jobs: its own, its pairs, and those in which it follows another. Each job brings a new
branch, and preparing that costs as much as a few replays. So a job uses a branch that is prepared already, if the
examiner has one. Only the forks of a branch ever serve the request, so no job sees what an earlier one has done.
"""

import contextlib
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from fencepost.storage.files.directory import remove_tree
from fencepost.web.data.channel import Channel
from fencepost.web.data.obstacles import Aborted, NotExamined
from fencepost.web.replay.messages import Prepare, ReplaySetup
from fencepost.web.replay.warmup import Loadable

SILENCE_TIMEOUT_S = 120.0
"""How long a checkpoint may take to prepare itself, or a migration to get to its next statement."""


class Branch:
    """A fork of a checkpoint, which forks the replays. It ends, along with those, when its last user has left."""

    def __init__(self, channel: Channel, session: int, user: object) -> None:
        self.session = session
        self.setup: ReplaySetup | None = None
        """What it is prepared for, once it is."""
        self.warm_up: list[Loadable] = []
        """What it is to load before its next fork."""
        self.users = {user}
        self._channel = channel
        self._originals: Path | None = None
        self._lifeline, theirs = Channel.pair()
        with contextlib.closing(theirs), contextlib.suppress(OSError):  # the next message fails, too
            channel.send(None, [theirs])

    @property
    def has_died(self) -> bool:
        return self._channel.is_ready(0)  # it sends nothing unasked

    def prepare(self, setup: ReplaySetup) -> None:
        self.send(Prepare(setup))
        self._originals = Path(receive_in_time(self._channel))
        self.setup = setup

    def send(self, message: object, attachments: Sequence[Channel] = ()) -> None:
        try:
            self._channel.send(message, attachments)
        except OSError:
            raise Aborted("cannot be replayed: the fork of its test has died, perhaps for lack of memory") from None

    def leave(self, user: object) -> None:
        self.users.discard(user)
        if self.users:
            return
        self._lifeline.close()
        self._channel.close()
        if self._originals is not None:
            remove_tree(self._originals)


class PreparedBranches:
    """The prepared branches of one examiner. Each lives on after its jobs, until ``trim`` ends it."""

    def __init__(self) -> None:
        self._branches: list[Branch] = []
        """The least recently used comes first."""

    def find(self, session: int, setup: ReplaySetup) -> Branch | None:
        alike = (each for each in self._branches if (each.session, each.setup) == (session, setup))
        return next((each for each in alike if not each.has_died), None)

    def note_use(self, branch: Branch) -> None:
        branch.users.add(self)
        self._branches = [*(each for each in self._branches if each is not branch), branch]

    def trim(self, spares: int) -> None:
        """End all but so many of the branches that no job uses."""
        unused = [each for each in reversed(self._branches) if each.users == {self}]
        for branch in unused[spares:]:
            self._branches.remove(branch)
            branch.leave(self)


def receive_in_time(channel: Channel) -> Any:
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
