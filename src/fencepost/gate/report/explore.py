"""The output of ``fencepost explore``."""

from fencepost.base.text import counted, indented, printable_lines
from fencepost.gate.engine.exploration import Exploration
from fencepost.gate.report.answers import answer_table, distinct_answers
from fencepost.gate.results import Result, Status, Variants

SUGGEST_THREADS = (
    "help: the handle from open() works in a second thread; if your threads share one, set THREADS = True to check that"
)


def model_lines(exploration: Exploration) -> list[str]:
    """Show the size of a model, its invariants, and the results that it allows."""
    states = sum(len(space.states) for space in exploration.spaces)
    transitions = sum(space.transitions.total() for space in exploration.spaces)
    lines = [f"model: {counted(states, 'state')}, {counted(transitions, 'transition')}"]
    if invariants := exploration.target.model.invariants:
        lines.append(f"invariants: {', '.join(invariants)}")
    lines += ["", "results by operation:", *answer_table(distinct_answers(exploration))]
    return printable_lines(lines)


def progress(variants: Variants) -> str:
    return f"checking against {variants[-1] if variants else 'MODEL'}"


def best_variant_lines(variants: Variants, result: Result) -> list[str]:
    """Name the variant of the model that matches the code under test best, and show any remaining difference."""
    model = f"MODEL = {variants[-1]}" if variants else "MODEL"
    details = indented([result.message, *result.reproducer])
    if result.status is Status.FAILED:
        return [f"no variant of the model matches the code under test; the closest is {model}:", *details]
    if result.status is Status.ERROR:
        return [f"cannot compare the code under test with {model}:", *details]
    if result.status is not Status.PASSED:
        return [f"the comparison with {model} found no difference, but is incomplete:", *details]
    if variants:
        return [f"the code under test does not match its MODEL, but matches {model}"]
    return ["the code under test matches its MODEL"]
