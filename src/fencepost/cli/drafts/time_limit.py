"""Ends an attempt at a draft that takes too long, wherever it is waiting."""

import contextlib
import signal
from collections.abc import Iterator
from typing import NoReturn

from fencepost.base.errors import ConfigError


class _Expired(KeyboardInterrupt):
    """Ends the forks and servers as Ctrl-C does. An ordinary exception would pass for the failure of one operation."""


@contextlib.contextmanager
def time_limit(seconds: int) -> Iterator[None]:
    """Interrupt the block after so many real seconds, and then raise ``ConfigError``."""

    def expire(*_: object) -> NoReturn:
        raise _Expired

    previous = signal.signal(signal.SIGALRM, expire)
    signal.alarm(seconds)
    try:
        yield
    except _Expired:
        raise ConfigError(f"the calls have taken more than {seconds} s") from None
    finally:
        signal.alarm(0)
        signal.signal(signal.SIGALRM, previous)
