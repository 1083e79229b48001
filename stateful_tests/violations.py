"""Reports calls that break a guarantee in the model, and finds out whether the real program does the same."""

from collections.abc import Sequence
from types import ModuleType

from chaos.targets import Target
from model.arguments import History
from model.calls import REOPEN, Call, Transition
from model.guarantees import Breach, find_breach
from stateful_tests.comparison import Mismatch, compare, source_of
from stateful_tests.transcript import Step, call_lines, different_rows


class Violation(AssertionError):
    """The last of these calls breaks a guarantee."""

    def __init__(self, report: str, target: type[Target], calls: Sequence[Call]) -> None:
        super().__init__(report)
        self.target = target
        self.calls = calls


def check_calls(target: type[Target], module: ModuleType, calls: Sequence[Call]) -> None:
    """Raise ``Violation`` if these calls break a guarantee in the model, and ``Mismatch`` if the program differs."""
    history = History(target.model.State())
    path = []
    for call in (each for each in calls if each is not REOPEN):
        path.append(Transition(history, call))
        if breach := find_breach(path[-1]):
            raise violation(target, module, path, breach)
        history = path[-1].next_history()
    compare(target, module, target.model.State(), calls)


def violation(target: type[Target], module: ModuleType, path: Sequence[Transition], breach: Breach) -> Violation:
    last = path[-1]
    calls = [step.call for step in path]
    steps = [Step(step.call, source_of(step.call, target, module), step.result) for step in path]
    lines = [
        f"{last.call.operation}() breaks the guarantee that {breach.guarantee}",
        "",
        *(f"    {line}" for line in call_lines(target, steps)),
        "",
        f"  in the model, the last call {breach.evidence}",
        *different_rows({"before": last.before, "after": last.after}),
        f"  {_what_the_program_does(target, module, calls)}",
    ]
    return Violation("\n".join(lines), target, calls)


def _what_the_program_does(target: type[Target], module: ModuleType, calls: Sequence[Call]) -> str:
    name = target.of(module).file.name
    try:
        compare(target, module, target.model.State(), calls)
    except Mismatch as mismatch:
        transcript = mismatch.transcript
        return f"{name} differs from the model in call {len(transcript.steps)}: {transcript.problem}"
    return f"{name} does the same, so fix both {name} and model/{target.name}.py"
