"""``fencepost explore FILE``: what the model of a system promises; and with which options the system keeps that."""

import argparse
import sys

from fencepost.cli.in_process import guarded
from fencepost.engine.context import SHORT, Explored
from fencepost.errors import ConfigError
from fencepost.model.explore import Broken, Endless
from fencepost.report.answers import table
from fencepost.report.verdict import STATUS
from fencepost.runner import WHOLE, Check, Result, Runner, Variants, fit
from fencepost.target.loader import load_calls
from fencepost.text import printable_lines


def run(options: argparse.Namespace, _more: list[str]) -> int:
    with guarded(options.policy):
        return _explore(options)


def _explore(options: argparse.Namespace) -> int:
    try:
        explored = Explored(load_calls(options.file))
        spaces = explored.spaces
    except Endless as error:
        raise ConfigError(str(error)) from None
    except Broken as error:
        print(f"an invariant of the model is broken: {error}")
        return STATUS["invalid"]
    steps = sum(space.transitions.total() for space in spaces)
    print(f"{sum(len(space.states) for space in spaces):,} states, {steps:,} steps")
    if explored.system.model.invariants:
        print(f"invariants: {', '.join(explored.system.model.invariants)}")
    print(*printable_lines(table(explored)), sep="\n")
    with Runner(options.file) as runner:
        shared = not explored.system.threads and runner.run(Check("threads", SHORT))
        if shared and (shared.did or shared.verdict == "wrong"):
            print("\nA second thread can use what open returns. If yours do, say THREADS = True, and it is tried.")
        if not explored.system.model.variants:
            return 0

        def tried(variants: Variants) -> Result:
            if sys.stdout.isatty():
                print(f"\r\033[Ktrying {variants[-1] if variants else 'the file'}", end="\r", flush=True)
            return runner.run(Check("replay", WHOLE, variants=variants))

        best, result = fit(tried)  # does the real thing do all this, or with which options does it most?
    clear = "\033[K" if sys.stdout.isatty() else ""
    much = "most" if result.failed else "all"
    print(f"{clear}\nThe file does {much} of this{f', if MODEL = {best[-1]}' if best else ''}.")
    if result.failed:
        print("Not explained:", result.headline, *(f"    {line}" for line in result.program), sep="\n")
    return 0
