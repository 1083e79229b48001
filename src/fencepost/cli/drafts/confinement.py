"""Keeps the calls of a draft within their storage.

The user has not read the draft yet, and a function that it calls may delete real files or start a daemon. So an audit
hook refuses whatever reaches outside, and names the operation in a notice, because the code may swallow the error.
This guards against accidents. It does not see what C libraries do, apart from the files that SQLite opens.
"""

import contextlib
import ipaddress
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlparse

from fencepost.base import notices
from fencepost.base.notices import Inbox, Topic
from fencepost.base.patching import audit_hook
from fencepost.cli.drafts.package import Package
from fencepost.program.call_sites import call_stack
from fencepost.storage.guard.addresses import SCRATCH_PREFIX, Endpoint
from fencepost.storage.guard.policy import Policy

WRITE_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT
CHANGED_ARGUMENTS = {
    **dict.fromkeys(["os.chmod", "os.chown", "os.mkdir", "os.remove", "os.rmdir", "os.truncate", "os.utime"], (0,)),
    **dict.fromkeys(["open", "shutil.rmtree", "sqlite3.connect"], (0,)),
    **dict.fromkeys(["os.link", "os.symlink"], (1,)),
    "os.rename": (0, 1),
}
"""For each audit event that may change a file, the positions of the paths."""
PROCESS_EVENTS = ("os.exec", "os.posix_spawn", "os.system", "subprocess.Popen")
TEMPORARY_EVENTS = ("tempfile.mkdtemp", "tempfile.mkstemp")
EVENTS = (*CHANGED_ARGUMENTS, *PROCESS_EVENTS, *TEMPORARY_EVENTS, "os.kill", "os.killpg", "socket.connect")


class Confinement:
    def __init__(self, draft: Path, package: Package, policy: Policy, inbox: Inbox) -> None:
        self._draft = str(draft.resolve())
        self._code = str(package.location)
        self._policy = policy
        self._inbox = inbox
        self._allowed = [Path(os.devnull), Path(inbox.environment[notices.VARIABLE]).resolve()]
        self._runs = 0

    @contextlib.contextmanager
    def enforced(self) -> Iterator[None]:
        self._runs += 1
        with audit_hook(self._check, EVENTS):
            yield

    def take_refusals(self) -> dict[str, str]:
        """Return what each function of the draft has tried since the last call. One that is unknown has no name."""
        refusals: dict[str, str] = {}
        for notice in self._inbox.receive():
            if notice.topic is Topic.ESCAPED:
                _run, function, action = notice.text.split(" ", 2)
                refusals.setdefault(function, action)
        return refusals

    def _check(self, event: str, arguments: tuple[Any, ...]) -> None:
        action = self._forbidden_action(event, arguments)
        if action is None:
            return
        stack = call_stack()
        own_sites = [site for site in stack if site.path.startswith((self._draft, self._code))]
        if not own_sites or any(site.function == "<module>" for site in own_sites):
            return  # this is Fencepost's own work, or the import, for which the user has asked
        function = next((site.function for site in reversed(stack) if site.path == self._draft), "")
        notices.post(Topic.ESCAPED, f"{self._runs} {function} {action}")  # an inbox drops what it has had
        raise PermissionError(f"`fencepost try` refuses a call that {action}")

    def _forbidden_action(self, event: str, arguments: tuple[Any, ...]) -> str | None:
        if event in TEMPORARY_EVENTS:
            self._allowed.append(Path(os.fsdecode(arguments[0])).resolve())
            return None
        if event in PROCESS_EVENTS:
            return "starts a process"
        if event in ("os.kill", "os.killpg"):
            return "sends a signal" if arguments[1] else None  # signal 0 only asks whether a process exists
        if event == "socket.connect":
            return f"connects to {arguments[1][0]}" if self._is_remote(arguments[1]) else None
        if event == "open" and not arguments[2] & WRITE_FLAGS:
            return None
        paths = [_path(arguments[position]) for position in CHANGED_ARGUMENTS[event]]
        outside = [path for path in paths if path and not self._is_private(path)]
        return f"changes {outside[0]}, outside of the storage" if outside else None

    def _is_private(self, path: Path) -> bool:
        is_scratch = any(part.startswith(SCRATCH_PREFIX) for part in path.parts)
        return is_scratch or any(path.is_relative_to(allowed) for allowed in self._allowed)

    def _is_remote(self, address: Any) -> bool:
        if not isinstance(address, tuple) or self._policy.allows(Endpoint(*address[:2])):
            return False
        with contextlib.suppress(ValueError):
            return not ipaddress.ip_address(address[0]).is_loopback
        return bool(address[0] != "localhost")


def _path(argument: Any) -> Path | None:
    """Return the real path, or None for a file descriptor or a database in memory."""
    if isinstance(argument, int):
        return None
    name = os.fsdecode(argument)
    if name.startswith("file:"):
        name = urlparse(name).path
    return None if name in ("", ":memory:") else Path(os.path.realpath(name))
