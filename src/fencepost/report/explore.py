"""The output of ``fencepost explore``."""

from fencepost.engine.exploration import Exploration
from fencepost.model.explore import Broken
from fencepost.report.answers import answer_table, distinct_answers
from fencepost.results import Result, Variants
from fencepost.text import indented, printable_lines

SUGGEST_THREADS = "A second thread can use what open returns. If yours do, say THREADS = True, and it is tried."


def model_lines(exploration: Exploration) -> list[str]:
    """Show the size of a model, its invariants, and the results that it allows."""
    states = sum(len(space.states) for space in exploration.spaces)
    steps = sum(space.transitions.total() for space in exploration.spaces)
    lines = [f"{states:,} states, {steps:,} steps"]
    if invariants := exploration.target.model.invariants:
        lines.append(f"invariants: {', '.join(invariants)}")
    return [*lines, *printable_lines(answer_table(distinct_answers(exploration)))]


def broken_invariant(error: Broken) -> str:
    return f"an invariant of the model is broken: {error}"


def progress(variants: Variants) -> str:
    return f"trying {variants[-1] if variants else 'the file'}"


def best_variant_lines(variants: Variants, result: Result) -> list[str]:
    """Say which variant of its model the file follows best, and what even that one does not explain."""
    extent = "most" if result.failed else "all"
    condition = f", if MODEL = {variants[-1]}" if variants else ""
    lines = [f"The file does {extent} of this{condition}."]
    if result.failed:
        lines += ["Not explained:", result.message, *indented(result.reproducer)]
    return lines
