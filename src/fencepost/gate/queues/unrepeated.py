"""A breach that was seen, but that did not happen again. It has no reproducer, and yet rules out ``valid``."""

from dataclasses import dataclass
from typing import Self

from fencepost.base.errors import ConfigError
from fencepost.gate.violations.timeline import format_result
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import RESTART, WAIT
from fencepost.model.history import INDETERMINATE, Operation


@dataclass(frozen=True)
class Unrepeated:
    guarantee: str
    breach: str
    calls: tuple[str, ...]

    @classmethod
    def of(cls, violation: Violation) -> Self:
        assert violation.guarantee
        return cls(violation.guarantee.name, violation.guarantee.breach, tuple(map(_line_of, violation.operations)))

    def error(self) -> ConfigError:
        return ConfigError(
            f"{self.guarantee}: {self.breach}, but not when the calls are repeated;"
            " if the queue does some work by chance, or only in every so many calls, force it in the check file",
            self.calls,
        )


def _line_of(operation: Operation) -> str:
    call = operation.call
    if call == RESTART:
        return "# all processes restart"
    if call.function == WAIT:
        return f"# {call.arguments[0]:g} s pass"
    ending = "no result" if operation.result is INDETERMINATE else format_result(operation.result)
    return f"{call}  # handle {operation.client}: {ending}"
