"""What the commands of the harness share: their exit statuses, and how they print."""

import signal
import sys

EXIT_PASSED = 0
EXIT_FAILED = 1
EXIT_BAD_INPUT = 2  # the same status as argparse
EXIT_INTERRUPTED = 128 + signal.SIGINT  # as shells report it


def escaped(text: str) -> str:
    """Escape control characters. A report quotes the code under test, which must not control the terminal."""
    return "".join(each if each.isprintable() or each == "\n" else ascii(each)[1:-1] for each in text)


def refuse(message: str) -> int:
    """Report invalid input, and return the exit status for it."""
    print(escaped(f"error: {message}"), file=sys.stderr)
    return EXIT_BAD_INPUT
