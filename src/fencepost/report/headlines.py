"""Writes the headline of a finding: one line that describes its ``Problem``."""

from collections.abc import Callable

from fencepost.model.base import Raised
from fencepost.model.history import Operation
from fencepost.problems import (
    AcknowledgedWriteLost,
    AfterPowerLoss,
    BaselineChanged,
    CorruptDatabase,
    ForkBlocked,
    NotLinearizable,
    OpenFailed,
    PartialSchema,
    Problem,
    ProcessExited,
    ResourceLeaked,
    StateProblem,
    UnreadableState,
    WrongResult,
    WrongState,
)

Describe = Callable[[Operation], str]
"""Turns an operation into a line of code, with its result in a comment."""

FORK_ADVICE = "though nobody is at work any more: make copies before there are threads, or open the handle afterwards"


def headline(problem: Problem, describe: Describe, address: str) -> str:  # noqa: C901 - one case for each problem
    """Return the line for a problem. ``address`` is what the reproducer opens."""
    if isinstance(problem, StateProblem):
        return f"afterwards {state_clause(problem)}"
    match problem:
        case WrongResult(operation, expected):
            alternatives = sorted({_expected_result(result) for result in expected})
            return f"{describe(operation)}, must be {' or '.join(alternatives)}"
        case NotLinearizable(operations):
            return f"no order of these calls explains their replies: {'; '.join(map(describe, operations))}"
        case OpenFailed(error):
            return f"open({address!r}) raises {error}"
        case ProcessExited():
            return "ends its process"
        case ResourceLeaked(leak):
            return f"when all is closed, {leak.text}"
        case ForkBlocked(gives_up):
            symptom = "finds the database locked" if gives_up else "waits for ever"
            return f"the copy {symptom}, {FORK_ADVICE}"
        case AfterPowerLoss(cause):
            text = state_clause(cause) if isinstance(cause, StateProblem) else headline(cause, describe, address)
            return f"after a power cut, {text}"
        case AcknowledgedWriteLost(operation):
            return f"a power cut takes back what had returned: {describe(operation)}"
        case BaselineChanged(file_name):
            return f"it does not answer as {file_name} says"
        case _:
            return problem.headline(describe)


def state_clause(problem: StateProblem) -> str:
    """Say what is wrong with the storage, in words that can follow "afterwards"."""
    match problem:
        case WrongState(path, actual, expected):
            return f"{path or 'there'} is {actual}, must be {expected}"
        case UnreadableState(error_type, message):
            return f"it cannot be read: {error_type}: {message}"
        case CorruptDatabase(message):
            return f"SQLite finds a fault in the file: {message}"
        case PartialSchema(tables):
            return f"there is only {', '.join(tables)}: the tables are not made in one transaction"


def _expected_result(result: object) -> str:
    return f"an error, {result.error}" if isinstance(result, Raised) else repr(result)


def as_title(line: str) -> str:
    """Turn a headline into the title of a bug report: "f()  # 1, must be 2" becomes "f() returns 1 instead of 2"."""
    return line.replace("  # raises", " raises").replace("  # ", " returns ").replace(", must be ", " instead of ")
