"""Runs a command in the copy of the base revision, within a sandbox."""

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from fencepost.base.host.orphans import Leash
from fencepost.sandbox import c_code, entry
from fencepost.sandbox.permit import Permit
from fencepost.sandbox.policy import Policy
from fencepost.storage.postgres.server import named_server
from fencepost.web.plugin.base_revision.checkout import Checkout
from fencepost.web.plugin.base_revision.contacts import Contacts
from fencepost.web.recording.edits.git import without_repository

TEARDOWN_TIMEOUT_S = 30.0
"""How long an interrupted run may take to tear down its fixtures."""
MAX_PATHS = 500
"""How many fixed paths the base may write. The permit is one environment variable, which Linux limits to 128 KiB."""

_MEASURING_VARIABLES = ("COVERAGE_", "COV_CORE_", "GITHUB_STEP_SUMMARY", "GITHUB_OUTPUT", "PYTEST_CURRENT_TEST")
"""Prefixes of the variables that describe the asking run. With them, the base would add to its coverage and summary."""

# Django's runner imports the settings before any code of Fencepost. So enter first, and then start the real command.
_ENTER = f"import os, sys, {entry.__name__} as entry; entry.enter(); os.execv(sys.executable, sys.orig_argv[4:])"


def permit_for(contacts: Contacts, root: Path) -> Permit:
    """Return a permit for what the first run has reached, except in the user's checkout."""
    paths = contacts.fixed_paths(contacts.paths, root)
    outermost = sorted(str(path) for path in paths if paths.isdisjoint(path.parents))
    servers = set(contacts.servers)
    if server_of_copies := named_server(None):
        servers.update(server_of_copies.possible_endpoints())

    # No sandbox can see to which database of a server a program such as psql connects. Python enters the sandbox.
    has_servers = bool(contacts.postgres_databases or contacts.redis_databases)
    programs = {"git", sys.executable, *(() if has_servers else contacts.programs)}
    programs |= c_code.NAMES  # the first run does not record these, and the tests are the user's own
    return Permit(
        paths=tuple(outermost[:MAX_PATHS]),
        servers=tuple(servers),
        postgres_databases=tuple({each.database for each in contacts.postgres_databases}),
        redis_databases=tuple(contacts.redis_databases),
        policy=Policy.of(programs=sorted(programs)),
        has_options=False,
        has_links=True,
        trusts_kernel=False,
    )


def environment_in(checkout: Checkout, original: Mapping[str, str], sandbox: Mapping[str, str]) -> dict[str, str]:
    """Return the variables for a run in the copy, given the user's and those of the sandbox."""
    translated = {name: checkout.translate(value) for name, value in without_repository(original).items()}
    entries = [*checkout.import_path(), translated.get("PYTHONPATH", "")]
    environment = {
        **translated,
        **sandbox,
        "PYTHONPATH": os.pathsep.join(filter(None, entries)),
        "PYTHONDONTWRITEBYTECODE": "1",  # pytest would write that of its plugins next to them
    }
    return {name: value for name, value in environment.items() if not name.startswith(_MEASURING_VARIABLES)}


def run_python(
    arguments: Sequence[str], directory: Path, environment: Mapping[str, str], log: Path, timeout_s: float
) -> None:
    """Run Python to its end. Whatever ends the wait, it gets one SIGINT, and time to tear down its fixtures."""
    leash = Leash(signal.SIGINT)
    with log.open("wb") as output:
        process = subprocess.Popen(  # noqa: S603 - the user's own command
            [sys.executable, "-P", "-c", _ENTER, sys.executable, *arguments],
            cwd=directory,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            preexec_fn=leash.in_child,  # noqa: PLW1509 - it makes one system call
        )
    try:
        leash.attach(process.pid)
        process.wait(timeout_s)
    finally:
        try:
            process.send_signal(signal.SIGINT)  # which does nothing if it has ended
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(TEARDOWN_TIMEOUT_S)
        finally:
            leash.release()
            process.kill()
            process.wait()
