"""What a user adds in a file for ``--experiment``: further faults, and further parts of the steady-state hypothesis."""

import runpy
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Self

from chaos.fleet.faults import Fault
from chaos.fleet.measurements import Measurements

Hypothesis = Callable[[Measurements], object]


class BadExperiment(Exception):
    """The user's file has a mistake. That says nothing about the program under test."""


def fault(function: Fault) -> Fault:
    """Add a fault, under the name of the function. It takes the ``Fleet`` and a ``random.Random``."""
    vars(function)["chaos"] = "fault"
    return function


def steady_state(function: Hypothesis) -> Hypothesis:
    """Add a hypothesis. It takes the ``Measurements`` of a whole run, and asserts something of them."""
    vars(function)["chaos"] = "steady state"
    return function


@dataclass(frozen=True)
class Extensions:
    faults: dict[str, Fault] = field(default_factory=dict)
    hypotheses: dict[str, Hypothesis] = field(default_factory=dict)

    @classmethod
    def load(cls, file: Path) -> Self:
        try:
            names = runpy.run_path(str(file))
        except Exception as error:
            raise BadExperiment(f"cannot run {file}: {describe(error)}") from error

        def marked(kind: str) -> dict[str, Callable[..., None]]:
            return {name: each for name, each in names.items() if getattr(each, "chaos", None) == kind}

        extensions = cls(dict(marked("fault")), dict(marked("steady state")))
        if not extensions.faults and not extensions.hypotheses:
            raise BadExperiment(f"{file} has no function with @fault or @steady_state")
        return extensions

    def refuted(self, measurements: Measurements) -> Iterator[str]:
        """Describe each hypothesis that fails. One that returns False counts, too."""
        for name, hypothesis in self.hypotheses.items():
            headline = f"it is not true that {name.replace('_', ' ')}"
            try:
                if (result := hypothesis(measurements)) is not None and not result:
                    yield headline
            except AssertionError as error:
                source = traceback.extract_tb(error.__traceback__)[-1].line
                yield f"{headline}\n{str(error) or source}"
            except Exception as error:
                raise BadExperiment(f"the steady state {name} raises {describe(error)}") from error


def describe(error: BaseException) -> str:
    frame = traceback.extract_tb(error.__traceback__)[-1]
    return f"{type(error).__name__} at {Path(frame.filename).name}:{frame.lineno}: {error}"
