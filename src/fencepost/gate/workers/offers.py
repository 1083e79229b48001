"""The values that ``put`` offers, as in ``def put(job, delay_s=(0, 300))``, and the jobs that get them."""

from collections.abc import Iterable
from dataclasses import dataclass
from types import ModuleType

from fencepost.deployment.protocol import JOB_NAMES
from fencepost.gate.target.functions import function_of, signature_or_guess
from fencepost.gate.target.operations import operation_error
from fencepost.gate.target.roles import values_in
from fencepost.model.queues.values import Value, Values

CHOSEN_JOBS = (*JOB_NAMES[:2], *JOB_NAMES[4::2])
"""The jobs that get the chosen values: both jobs of a run with a fault, and every other one of many.

The rest keep the usual values, since some bugs need a job that overtakes another. Among them are ``NEW_JOBS``.
"""
PAUSED_JOB = CHOSEN_JOBS[2]
"""The job whose producer is paused. The baseline enqueues it last, since its name may be in that of a failpoint."""


@dataclass(frozen=True)
class Offer:
    """What ``put`` gets in one run."""

    values: Values = Values()  # noqa: RUF009 - it is frozen
    jobs: tuple[str, ...] = CHOSEN_JOBS
    """The jobs that get the chosen values."""

    @property
    def delay_s(self) -> float:
        """The longest delay of any job."""
        return max((value.delay_s for value in (*self.values.usual, *self.values.chosen)), default=0)

    def label_of(self, job: str) -> str:
        """Return what sets this job apart from a plain one, such as ``delay_s=300``."""
        return ", ".join(value.label for value in self._of(job) if value.delay_s or value in self.values.chosen)

    def positions(self, jobs: Iterable[str]) -> dict[str, dict[str, int]]:
        """Return, for each of these jobs, which item of its default each parameter gets. See ``put_jobs``."""
        return {job: {value.parameter: value.position for value in self._of(job)} for job in jobs if self.values.usual}

    def _of(self, job: str) -> Iterable[Value]:
        chosen = self.values.chosen if job in self.jobs else ()
        return {value.parameter: value for value in (*self.values.usual, *chosen)}.values()


def read_values(module: ModuleType) -> Values:
    """Return the values that ``put`` offers. Raise ``ConfigError`` if a producer could not pass them."""
    values = values_in(module, {"put": 1}) if callable(module.put) else Values()
    if values.usual and values.usual[0].parameter not in signature_or_guess(module.put).parameters:
        raise operation_error(
            function_of(module, "put"),
            "offers values, but a decorator hides its parameters",
            remedy="call the decorated function from a plain put()",
        )
    return values


def choices_of(values: Values) -> list[tuple[Value, ...]]:
    """Return the choices that get checks of their own.

    In the usual checks, any delay has passed before the first worker starts. So a single delay is a choice, too.
    """
    if any(value.is_delay for value in values.others):
        return values.choices
    return [*((value,) for value in values.usual if value.delay_s), *values.choices]
