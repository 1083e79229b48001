"""The command line of the gate. pytest takes some of its options, too."""

import argparse
import math
from collections.abc import Callable
from pathlib import Path

from chaos.runner import DEFAULT_RESULTS
from chaos.sandbox import add_exceptions, exceptions_in

DESCRIPTION = """
The CI gate of worker.py and client.py. It runs the kept regression tests, the state machines, the model check, the
chaos experiments and the properties, until one fails. Then it runs `fencepost gate` with the same seed.
"""
EPILOG = """
Other options go to `fencepost gate`. With a FILE, or an option that selects checks, such as -k, only that runs.
Exit status: 0 valid, 1 invalid, 2 unknown.
"""


def add_test_options(add: Callable[..., object]) -> None:
    """Declare the options that the tests read. One that is not given is None."""
    add("--worker", type=Path, metavar="PATH", help="test this lease queue, not worker.py")
    add("--client", type=Path, metavar="PATH", help="test this event receiver, not client.py")
    add("--effort", type=_positive, metavar="N", help="multiply the random sequences, examples and kills by N")
    add("--widen", type=int, choices=range(3), metavar="N", help="add 1 or 2 to the bounds of the model check")
    add("--results", type=Path, metavar="DIR", help=f"for logs and regression tests (default: {DEFAULT_RESULTS})")
    add_exceptions(add)


def parse_options(words: list[str]) -> argparse.Namespace:
    """Return the options. ``others`` has the words that only `fencepost gate` knows."""
    parser = argparse.ArgumentParser(
        prog="python -m stateful_tests", description=DESCRIPTION, epilog=EPILOG, allow_abbrev=False
    )
    add = parser.add_argument
    add_test_options(add)
    add("--seed", "--hypothesis-seed", type=int, metavar="N", help="repeat a run (default: a new seed)")
    add("--strict", action="store_true", help="check the `should` clauses in any file, as in the shipped ones")
    add("-x", dest="exit_first", action="store_true", help="stop `fencepost gate` at its first failure, too")
    add("-n", dest="jobs", type=int, metavar="N", help="processes (default: one per CPU)")
    options, others = parser.parse_known_args(words)
    options.others = others
    for file in (options.worker, options.client):
        if file is not None and not file.is_file():
            parser.error(f"{file} is not a file")
    return options


def as_words(options: argparse.Namespace, *names: str) -> list[str]:
    """Return those of these options that have a value, and the exceptions to the sandbox, as on a command line."""
    words = [f"--{name}={value}" for name in names if (value := getattr(options, name)) is not None]
    return words + [
        f"{kind.option}={name}" for kind, allowed in exceptions_in(options).names.items() for name in allowed
    ]


def _positive(text: str) -> float:
    number = float(text)
    if not 0 < number < math.inf:
        raise argparse.ArgumentTypeError(f"expected a positive number, not {text}")
    return number
