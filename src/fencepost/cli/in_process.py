"""Guards the commands that import the user's code into their own process, without a runner."""

import contextlib
from collections.abc import Iterator

from fencepost.base.errors import ConfigError
from fencepost.base.host import changed_environment
from fencepost.base.notices import Inbox, Topic
from fencepost.gate.report.messages import print_notice
from fencepost.storage import guard
from fencepost.storage.guard.policy import Policy


@contextlib.contextmanager
def guarded(policy: Policy) -> Iterator[None]:
    """Install the guard. On exit, print its warnings, and raise ``ConfigError`` if it refused a connection."""
    with contextlib.closing(Inbox()) as inbox, changed_environment(inbox.environment):
        guard.install_permanently(policy)  # threads and atexit handlers of the user's code outlive this context
        try:
            yield
        finally:
            inbox.receive()
            for notice in inbox.received:
                if notice.is_for_user:
                    print_notice(notice)
            if refused_connections := inbox.texts(Topic.REFUSED):
                # This replaces any other exception, which is probably a consequence.
                raise ConfigError(refused_connections[0])
