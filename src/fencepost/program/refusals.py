"""Ends a reproducer whose sandbox has refused something, in any of its processes."""

import os
import sys

from fencepost.base import notices

EXIT_UNKNOWN = 2


def exit_if_refused() -> None:
    """What the program has shown since a refusal means nothing, even if the code has caught the exception."""
    if refusal := notices.first_refusal():
        sys.stdout.flush()
        print(f"\nThis program cannot tell whether the bug is there: {refusal}", file=sys.stderr, flush=True)
        os._exit(EXIT_UNKNOWN)  # only this works in an exit handler
