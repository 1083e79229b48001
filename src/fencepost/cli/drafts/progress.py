"""Says what ``fencepost try`` is doing, since a draft can take a minute."""

import sys

from fencepost.base.text import one_line


def print_progress(text: str) -> None:
    """Print a plain line, which also suits a log. It goes to stderr, so that stdout has only the result."""
    print(f"{one_line(text)} ...", file=sys.stderr, flush=True)
