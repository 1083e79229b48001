"""What the commands of the harness share: their exit statuses, and how they print."""

import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TextIO

from fencepost.base.patching.attributes import patched
from fencepost.base.text import printable_lines, redact

EXIT_PASSED = 0
EXIT_FAILED = 1
EXIT_BAD_INPUT = 2  # the same status as argparse
EXIT_INTERRUPTED = 128 + signal.SIGINT  # as shells report it


def escaped(text: str) -> str:
    """Mask secrets, and escape what a terminal or a CI runner would obey. A report quotes the code under test."""
    return "\n".join(printable_lines([text]))


@contextmanager
def masking_output() -> Iterator[None]:
    """Also mask the secrets in what the code under test prints itself, in this process and its forks."""

    def masking(stream: TextIO) -> patched:
        write = stream.write
        return patched(stream, "write", lambda text: write(redact(text)))

    with masking(sys.stdout), masking(sys.stderr):
        yield


def refuse(message: str) -> int:
    """Report invalid input or a refusal of the sandbox, and return the exit status for it."""
    print(escaped(f"error: {message}"), file=sys.stderr)
    return EXIT_BAD_INPUT
