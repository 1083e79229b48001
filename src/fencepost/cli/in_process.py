"""Guards the commands that import a check file themselves, without a runner."""

import contextlib
import os
from collections.abc import Iterator

from fencepost import guard
from fencepost.errors import ConfigError
from fencepost.guard.policy import Policy
from fencepost.notices import Inbox, Topic
from fencepost.runner import print_notice


@contextlib.contextmanager
def guarded(policy: Policy) -> Iterator[None]:
    """Install the guard. At the end, print its warnings, and raise ``ConfigError`` if it has refused a connection."""
    with contextlib.closing(Inbox()) as inbox:
        os.environ.update(policy.environment | inbox.environment)
        guard.install()
        try:
            yield
        finally:
            for notice in inbox.receive():
                if notice.topic in (Topic.WARNING, Topic.INTERNAL_ERROR):
                    print_notice(notice)
            if refusals := inbox.texts(Topic.REFUSED):
                raise ConfigError(refusals[0])  # the cause of whatever else has been raised
