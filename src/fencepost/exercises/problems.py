"""The problems that are specific to the exercises. Each is a ``CustomProblem``, so it writes its own headline."""

from dataclasses import dataclass

from fencepost.problems import WrongState
from fencepost.report.headlines import Describe, state_clause

# Found by ``clauses``. ``expected_error`` is the name of an exception, and ``expected_value`` is source code.


@dataclass(frozen=True)
class UnexpectedError:
    statement: str
    error_type: str
    message: str
    expected_error: str | None = None
    expected_value: str | None = None

    def headline(self, _describe: Describe, /) -> str:
        expectation = _expectation(self.expected_error, self.expected_value)
        return f"{self.statement} raises {self.error_type}({self.message}), {expectation}"


@dataclass(frozen=True)
class UnexpectedValue:
    statement: str
    value: str
    expected_error: str | None
    expected_value: str | None

    def headline(self, _describe: Describe, /) -> str:
        return f"{self.statement} returns {self.value}, {_expectation(self.expected_error, self.expected_value)}"


@dataclass(frozen=True)
class AssertionFailed:
    statement: str
    actual: str | None = None

    def headline(self, _describe: Describe, /) -> str:
        detail = f": it is {self.actual}" if self.actual else ""
        return f"{self.statement} does not hold{detail}"


StatementProblem = UnexpectedError | UnexpectedValue | AssertionFailed


def _expectation(error: str | None, value: str | None) -> str:
    if error:
        return f"must raise {error}"
    return f"must return {value}" if value else "must not"


# Found by ``table_replay``.


@dataclass(frozen=True)
class TablesNotWritable:
    message: str

    def headline(self, _describe: Describe, /) -> str:
        return f"nobody else can write to its tables: {self.message}"


@dataclass(frozen=True)
class WrongHooks:
    called: list[str]
    expected: list[str]

    def headline(self, _describe: Describe, /) -> str:
        return f"it calls the hooks {self.called}, must call {self.expected}"


@dataclass(frozen=True)
class TransactionLeftOpen:
    def headline(self, _describe: Describe, /) -> str:
        return "it leaves a transaction open"


@dataclass(frozen=True)
class PartialCommit:
    """A state that is neither the old nor the new one was visible during the call."""

    difference: WrongState

    def headline(self, _describe: Describe, /) -> str:
        return f"it commits a part of its change by itself: {state_clause(self.difference)}"


# Found by ``tidy``.


@dataclass(frozen=True)
class SideEffect:
    code: str
    """The line that caused the effect."""
    effect: str

    def headline(self, _describe: Describe, /) -> str:
        return f"{self.code} {self.effect}"
