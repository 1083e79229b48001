"""``enter_sandbox``, with which a reproducer begins. A standalone reproducer embeds this module."""

import atexit
import os
import sys
import tempfile
from pathlib import Path

from fencepost.base import notices
from fencepost.base.call_sites import EMBEDDED_PACKAGE
from fencepost.base.debuggers import address_of_debugger, noticing_stops
from fencepost.base.errors import ConfigError
from fencepost.base.patching.attributes import hold_until_exit
from fencepost.program.refusals import EXIT_UNKNOWN, exit_if_refused
from fencepost.sandbox import entry
from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.permit import Permit, inherited_permit
from fencepost.sandbox.policy import Names, Policy
from fencepost.storage.guard.addresses import ServerKind, ServerURL


def enter_sandbox(*urls: str, allow_hosts: Names = (), allow_paths: Names = (), allow_programs: Names = ()) -> None:
    """Keep the rest of a reproducer, and what it starts, from all but a new temporary directory and these servers.

    If the code tries to reach anything else, the program says so and exits with 2. Fencepost writes the call.

    Args:
        urls: The PostgreSQL or Redis servers of the reproducer.
        allow_hosts: Other servers to which the code may connect, as for ``--allow-host``.
        allow_paths: The files and directories that it may change, as for ``--allow-path``.
        allow_programs: The programs that it may start, as for ``--allow-program``.
    """
    if not inherited_permit():  # or another process has begun the run, as for a worker
        try:
            policy = Policy.of(allow_hosts, allow_paths, allow_programs).with_environment()
            _begin_run(list(map(ServerURL.parse, urls)), policy)
        except ConfigError as error:
            print(f"error: {error}", file=sys.stderr)
            sys.exit(EXIT_UNKNOWN)
    entry.enter()
    hold_until_exit(noticing_stops())


def _begin_run(urls: list[ServerURL], policy: Policy) -> None:
    """The directory stays, for the user to inspect."""
    if __name__.startswith(EMBEDDED_PACKAGE):
        # A standalone reproducer has unpacked this package into a new directory, so use that. A directory within it
        # would leave less room for the path of a socket, which is limited to about 100 bytes.
        package_depth = __name__.count(".")
        directory = str(Path(__file__).parents[package_depth])
    else:
        directory = tempfile.mkdtemp(prefix="reproducer-")
    postgres_urls = [url for url in urls if url.kind is ServerKind.POSTGRES]
    servers = [endpoint for url in urls for endpoint in url.possible_endpoints()]
    if debugger := address_of_debugger():
        servers.append(Endpoint(*debugger))
    permit = Permit(
        directory=os.path.realpath(directory),
        servers=tuple(servers),
        postgres_databases=tuple(url.database for url in postgres_urls if url.database) or None,
        policy=policy,
        has_options=False,
    )
    os.environ.update(entry.environment_for(permit) | {notices.VARIABLE: notices.create_file(permit.directory)})
    atexit.register(_end_run, os.getpid())


def _end_run(root_pid: int) -> None:
    if os.getpid() == root_pid:  # a fork inherits the exit handler
        exit_if_refused()
