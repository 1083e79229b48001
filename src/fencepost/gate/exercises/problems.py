"""The problems that are specific to the exercises. Each is a ``CustomProblem``, so it writes its own headline."""

from dataclasses import dataclass

from fencepost.gate.violations.problems import WrongState

# Found by ``clauses``. ``expected_error`` is the name of an exception, and ``expected_value`` is source code.


@dataclass(frozen=True)
class UnexpectedError:
    statement: str
    error_type: str
    message: str
    expected_error: str | None = None
    expected_value: str | None = None

    def headline(self) -> str:
        error = f"{self.error_type}: {self.message}" if self.message else self.error_type
        return f"{self.statement} raised {error}; {_expectation(self.expected_error, self.expected_value)}"


@dataclass(frozen=True)
class UnexpectedValue:
    statement: str
    value: str
    expected_error: str | None
    expected_value: str | None

    def headline(self) -> str:
        return f"{self.statement} returned {self.value}; {_expectation(self.expected_error, self.expected_value)}"


@dataclass(frozen=True)
class AssertionFailed:
    statement: str
    actual: str | None = None

    def headline(self) -> str:
        detail = f"; the actual value was {self.actual}" if self.actual else ""
        return f"{self.statement} failed{detail}"


StatementProblem = UnexpectedError | UnexpectedValue | AssertionFailed


def _expectation(error: str | None, value: str | None) -> str:
    if error:
        return f"expected it to raise {error}"
    return f"expected {value}" if value else "expected no exception"


# Found by ``table_replay``.


@dataclass(frozen=True)
class TablesNotWritable:
    message: str

    def headline(self) -> str:
        return f"another connection cannot write to the implementation's tables: {self.message}"


@dataclass(frozen=True)
class WrongHooks:
    function: str
    called: list[str]
    expected: list[str]

    def headline(self) -> str:
        return f"{self.function}() called the hooks {self.called}; expected {self.expected}"


@dataclass(frozen=True)
class TransactionLeftOpen:
    function: str

    def headline(self) -> str:
        return f"{self.function}() left a transaction open"


@dataclass(frozen=True)
class PartialCommit:
    """A state that is neither the old nor the new one was visible during the call."""

    function: str
    difference: WrongState

    def headline(self) -> str:
        difference = self.difference
        state = f"{difference.path or 'the state'} was {difference.actual}, expected {' or '.join(difference.expected)}"
        return f"{self.function}() committed part of its change in a separate transaction: {state}"


# Found by ``tidy``.


@dataclass(frozen=True)
class SideEffect:
    code: str
    """The import or the call that caused the effect."""
    effect: str

    def headline(self) -> str:
        return f"{self.code} {self.effect}"
