"""The exceptions that one part of Fencepost raises for another."""

from collections.abc import Mapping, Sequence
from typing import Any, Literal, NamedTuple, Self

from fencepost.model.base import Operation


class ConfigError(Exception):
    """The file cannot be judged: one line says why, and sometimes a program shows it.

    If one operation of the file is at fault, ``function`` is its name, and ``reason`` says what is wrong with it
    without naming the file or the line.
    """

    def __init__(
        self, headline: str, program: Sequence[str] = (), *, function: str | None = None, reason: str = ""
    ) -> None:
        super().__init__(headline)
        self.program = program
        self.function = function
        self.reason = reason


class Unsupported(Exception):
    """The technique cannot do anything on this machine, and says why."""


class DeadlineExceeded(BaseException):
    """The check has had its time: what it has done until now counts."""

    was_raised = False  # the code under test may swallow it: what goes wrong later is not its fault


class Clause(NamedTuple):
    """``must``: the source demands it in so many words. ``advice``: the source is silent, and we read it so."""

    name: str
    force: Literal["must", "advice"]
    sentence: str
    source: str
    programs: tuple[str, ...]


class Violation(Exception):
    """The system broke its promise: what differs, in one line, and a program on the library itself that shows it.

    ``clauses``: those that it breaks; where none is named, they follow from the technique, or from the ``operation``.
    ``must``: it counts, even if they are advice. ``variants``: the models that explain what was seen.
    For the report: ``lanes`` has the steps, each with the number of its handle, or -1 for a remark; ``rows`` has what
    is there, part by part, beside what must be. ``files``: the storage that shows it, to be kept. ``calls``: all that
    were made, in their order. ``script``: if the program is only a story, one that runs. ``harm``: 0 is the worst.
    """

    def __init__(self, headline: str, program: list[str]) -> None:
        super().__init__(headline, program)
        self.headline, self.program, self.is_late = headline, program, DeadlineExceeded.was_raised
        self.operation, self.must, self.harm, self.script = "", False, 0, list[str]()
        self.clauses, self.variants, self.calls = list[Clause](), list[str](), list[Operation]()
        self.lanes, self.rows = list[tuple[int, str]](), list[tuple[str, str]]()
        self.files: Mapping[str, bytes] = {}

    def having(self, **known: Any) -> Self:
        if unknown := known.keys() - vars(self).keys():
            raise TypeError(f"Wrong has no attribute {', '.join(sorted(unknown))}")
        vars(self).update(known)
        return self

    def __str__(self) -> str:
        return "\n    ".join([self.headline, *self.program])
