"""The process that examines one job after the other."""

import contextlib
import signal
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.host.orphans import end_with_parent
from fencepost.base.text import add_secret
from fencepost.races.secrets import Secrets
from fencepost.storage.files.directory import remove_tree
from fencepost.storage.postgres.connection import Client, QueryFailed
from fencepost.storage.postgres.server import Server
from fencepost.web.channel import Channel
from fencepost.web.examination.copies import Copies
from fencepost.web.examination.replayer import Replayer
from fencepost.web.examination.scenarios import Examination, as_obstacle
from fencepost.web.examination.workspace import Workspace
from fencepost.web.jobs import Done, Job
from fencepost.web.obstacles import NotExamined
from fencepost.web.options import Options
from fencepost.web.replay import kernel
from fencepost.web.results import Results
from fencepost.web.settings import add_secret_settings


@dataclass(frozen=True)
class Examiner:
    server: Server
    directory: Path
    options: Options

    def serve(self, channel: Channel) -> None:
        """Raise ``EOFError`` when the channel is closed."""
        add_secret(self.server.url.password)
        add_secret_settings(self.options.settings)
        with contextlib.closing(Copies(self.server, self.directory)) as copies:
            while True:
                job, checkpoints = channel.receive_with_attachments()
                channel.send(self._examine(job, checkpoints, copies))

    def _examine(self, job: Job, checkpoints: list[Channel], copies: Copies) -> Done:
        recordings = job.recordings.items()
        replayers = {key: Replayer(each, channel) for (key, each), channel in zip(recordings, checkpoints, strict=True)}
        done = Done()
        with contextlib.ExitStack() as resources:
            scratch = tempfile.mkdtemp(dir=self.directory)
            resources.callback(remove_tree, Path(scratch))  # replays exit without removing their temporary files
            for replayer in replayers.values():
                resources.callback(replayer.close)
            workspace = Workspace(copies, scratch, self.options)
            for task in job.tasks:
                try:
                    if not self._run([replayers[key] for key in task.requests], workspace, done.results):
                        done.unexamined.append(task)
                except Exception as error:  # noqa: BLE001 - whatever goes wrong, the other requests are still examined
                    done.fail(job, task, as_obstacle(error))
        if any(endpoint.obstacles for endpoint in done.results.endpoints.values()):
            _conceal_secrets(done.results, job)
            if outage := self._outage():
                _blame_server(done.results, outage)
        return done

    def _run(self, replayers: Sequence[Replayer], workspace: Workspace, results: Results) -> bool:
        """Return False for a pair that does not race on the rows of this test."""
        first, *others = replayers
        copy = workspace.copy_for(first)
        results.caveats.update(copy.caveats, kernel.caveats())
        for replayer in replayers:
            workspace.prepare(replayer, copy)
        examination = Examination(copy, self.options, results)
        if others:
            return examination.examine_pair(first, *others)
        examination.examine(first)
        return True

    def _outage(self) -> str | None:
        """Return why the server cannot be reached, if so."""
        with contextlib.closing(Client(self.server.connect)) as client:
            try:
                client.query("SELECT 1")
            except (QueryFailed, ConfigError) as error:
                return str(error)
        return None


def _conceal_secrets(results: Results, job: Job) -> None:
    """An obstacle may quote an error, and that a row."""
    snapshots = [recording.snapshot for recording in job.recordings.values()]
    secrets = Secrets((name, *table) for snapshot in snapshots for name, table in snapshot.tables.items())
    for endpoint in results.endpoints.values():
        for obstacle in endpoint.obstacles:
            obstacle.args = (secrets.conceal(str(obstacle)),)


def _blame_server(results: Results, outage: str) -> None:
    """Without a server, each request fails for what looks like a reason of its own, and the run might pass."""
    results.failures.append(f"cannot reach the PostgreSQL server on which requests are replayed ({outage})")
    for endpoint in results.endpoints.values():
        if endpoint.obstacles:
            endpoint.obstacles = [NotExamined("cannot be replayed without the PostgreSQL server")]


def main() -> None:
    end_with_parent(signal.SIGKILL)
    channel = Channel(int(sys.argv[1]))
    with contextlib.suppress(EOFError):  # the service is done, or has found no server
        Examiner(*channel.receive()).serve(channel)
