"""The process that examines one job after the other."""

import contextlib
import signal
import sys
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from fencepost.errors import ConfigError
from fencepost.races.servers import Server
from fencepost.races.values import error_text
from fencepost.schedules.executions import Diverged, Inconclusive
from fencepost.storage.directory import remove_tree
from fencepost.text import add_secret
from fencepost.web.channel import Channel
from fencepost.web.examination.copies import Copies
from fencepost.web.examination.processes import end_with_parent
from fencepost.web.examination.replayer import Replayer
from fencepost.web.examination.scenarios import Examination
from fencepost.web.jobs import Done, Job, Task
from fencepost.web.options import Options
from fencepost.web.orms.base import Address
from fencepost.web.records import InternalFailure, NotExamined
from fencepost.web.replay.messages import Target
from fencepost.web.results import Results


@dataclass(frozen=True)
class Examiner:
    server: Server
    directory: Path
    options: Options

    def serve(self, channel: Channel) -> None:
        add_secret(self.server.url.password)
        with contextlib.closing(Copies(self.server, self.directory)) as copies, contextlib.suppress(EOFError):
            while True:
                job, checkpoints = channel.receive_with_attachments()
                channel.send(self._examine(job, checkpoints, copies))

    def _examine(self, job: Job, checkpoints: list[Channel], copies: Copies) -> Done:
        recordings = job.recordings.items()
        replayers = {key: Replayer(each, channel) for (key, each), channel in zip(recordings, checkpoints, strict=True)}
        done = Done(Results(), [])
        with contextlib.ExitStack() as resources:
            scratch = tempfile.mkdtemp(dir=self.directory)
            resources.callback(remove_tree, Path(scratch))  # replays exit without removing their temporary files
            for replayer in replayers.values():
                resources.callback(replayer.close)
            for task in job.tasks:
                try:
                    self._run(task, replayers, copies, scratch, done.results)
                except Exception as error:  # noqa: BLE001 - whatever goes wrong, the other requests are still examined
                    done.fail(job, task, _as_obstacle(error))
        return done

    def _run(
        self, task: Task, replayers: Mapping[int, Replayer], copies: Copies, scratch: str, results: Results
    ) -> None:
        first, *others = [replayers[key] for key in task.requests]

        def target(address: Address) -> Target:
            return Target(first.recording.orm, address, self.options.settings, scratch, self.options.effects)

        copy = copies.copy_for(first.recording.snapshot, lambda address: first.create_tables(target(address)))
        results.caveats.update(copy.caveats)
        for replayer in (first, *others):
            replayer.prepare(target(copy.address))
        examination = Examination(copy, self.options, results)
        if others:
            examination.examine_pair(first, *others)
        else:
            examination.examine(first)


def _as_obstacle(error: Exception) -> NotExamined:
    match error:
        case NotExamined():
            return error
        case Diverged():
            return NotExamined("behaves differently each time that it is replayed")
        case Inconclusive() | ConfigError():
            return NotExamined(f"cannot be explored ({error})")
        case _:
            return InternalFailure(f"has hit a bug in Fencepost ({error_text(error)})")


def main() -> None:
    end_with_parent(signal.SIGKILL)
    channel = Channel(int(sys.argv[1]))
    Examiner(*channel.receive()).serve(channel)
