"""The side of a sandbox that stays outside of it: it owns the run's directory, and receives what the run sends."""

import contextlib
import os
import re
import shutil
import sys
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Inbox, Notice, Topic
from fencepost.base.text import one_line
from fencepost.sandbox import entry, kernel
from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.outbox import Outbox
from fencepost.sandbox.permit import Permit
from fencepost.sandbox.policy import Resource
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.scratch import scratch_directory

_DENIED = re.compile(
    r"Permission(Error| denied)|not permitted|readonly database|unable to open database|[cC]ould(n't| not) connect"
)
"""How the C library, SQLite and libcurl say that the kernel has refused something."""
_DENIED_WARNING = (
    "the kernel may have refused a write or a connection of C code, because the code runs in a sandbox;"
    f" if it must reach something outside of the run, pass {Resource.PATH.option} or {Resource.HOST.option}"
)
_NOT_PRIVILEGED = re.compile(r"permission denied (for|to) |must be (owner of|superuser) ")
"""How PostgreSQL says that."""
_NOT_PRIVILEGED_WARNING = (
    "on PostgreSQL, the code runs as a role that owns the databases of the run, and is no superuser;"
    " on the temporary server, a statement that needs one can follow SET ROLE postgres"
)


class SandboxHost:
    """Prepares the sandbox for one process, which needs ``environment`` to enter it. Close it after that has ended.

    The permit gets a new directory, the exceptions in the environment, and the ``locations``. Those are the directories
    and the URLs of servers that Fencepost's options name. Empty ones are ignored.
    """

    def __init__(self, permit: Permit, locations: Iterable[str]) -> None:
        paths, servers = _paths_and_servers(locations)
        with contextlib.ExitStack() as cleanup:
            directory = str(cleanup.enter_context(scratch_directory(executable=True)))
            self._outbox = Outbox(directory)
            self._outbox.directory.mkdir(mode=0o700)
            self.inbox = cleanup.enter_context(contextlib.closing(Inbox(directory)))
            permit = replace(
                permit,
                directory=directory,
                paths=(*permit.paths, *paths),
                servers=(*permit.servers, *servers),
                policy=permit.policy.with_environment(),
            )
            self.environment = {
                **entry.environment_for(permit),
                **self.inbox.environment,
                **cleanup.enter_context(_collecting_coverage(Path(directory, "coverage"))),
                "HYPOTHESIS_STORAGE_DIRECTORY": os.path.join(directory, "hypothesis"),
            }
            self._cleanup = cleanup.pop_all()

    def close(self) -> None:
        self._cleanup.close()

    def receive(self) -> list[Notice]:
        """Save the files that the run has sent, and return its new notices for the user."""
        try:
            self._outbox.deliver()
        except OSError as error:
            raise ConfigError(f"cannot write {error.filename}: {error.strerror}") from None
        return [notice for notice in self.inbox.receive() if notice.is_for_user]

    @property
    def refusal(self) -> ConfigError | None:
        """The first one received. Report it in place of any other problem, which is probably a consequence."""
        refusals = self.inbox.texts(Topic.REFUSED)
        return ConfigError(one_line(refusals[0])) if refusals else None


def hints_at_sandbox(problem: str) -> list[Notice]:
    """Return a warning if the kernel's layer, or the role of the run, may have caused a problem. They cannot say so."""
    if _NOT_PRIVILEGED.search(problem):
        return [Notice(Topic.ADVICE, _NOT_PRIVILEGED_WARNING)]
    return [Notice(Topic.ADVICE, _DENIED_WARNING)] if _DENIED.search(problem) and kernel.landlock_version() else []


@contextlib.contextmanager
def _collecting_coverage(directory: Path) -> Iterator[dict[str, str]]:
    """If coverage.py is measuring, yield the variables that lead its data here. In the end, move that to its place."""
    measurement = sys.modules["coverage"].Coverage.current() if "coverage.control" in sys.modules else None
    if measurement is None:
        yield {}
        return
    data_file = Path(measurement.get_data().base_filename()).absolute()
    directory.mkdir()
    config = measurement.config.copy()
    config.data_file = str(directory / data_file.name)
    variables = dict.fromkeys(["COVERAGE_FILE", "COV_CORE_DATAFILE"], config.data_file)  # the second for pytest-cov 6
    if "COVERAGE_PROCESS_CONFIG" in os.environ:  # a process that has this ignores the others
        variables["COVERAGE_PROCESS_CONFIG"] = config.serialize()
    yield variables
    for file in directory.iterdir():
        shutil.move(file, data_file.with_name(file.name))


def _paths_and_servers(locations: Iterable[str]) -> tuple[tuple[str, ...], tuple[Endpoint, ...]]:
    paths = []
    servers = []
    for location in filter(None, locations):
        if "://" in location:
            with contextlib.suppress(ConfigError):  # a bad URL is refused where it is used
                servers += ServerURL.parse(location).possible_endpoints()
        else:
            os.makedirs(location, exist_ok=True)  # the kernel can allow only what exists
            paths.append(os.path.abspath(location))
    return tuple(paths), tuple(servers)
