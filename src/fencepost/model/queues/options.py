"""The options with which a check file asks for the guarantees of a queue."""

import keyword
import math
from collections.abc import Collection
from dataclasses import dataclass

from fencepost.base.errors import ConfigError
from fencepost.base.text import listed
from fencepost.model.conventions import Guarantee
from fencepost.model.queues.guarantees import BY_NAME, FENCE, FENCED, GUARANTEES, STALE_ACK

MAX_STATED_ATTEMPTS = 100  # each attempt is really made


@dataclass(frozen=True, kw_only=True)
class QueueGuarantees:
    """Checks a lease queue for what it owes to its callers. Use it as ``MODEL = QueueGuarantees()``.

    The check file says which call plays which role, in the functions ``open(path)``, ``put(queue, job)``,
    ``claim(queue)`` and ``ack(queue, ticket)``. The manual's page on the guarantees has a table of all roles.
    """

    lease_s: float | None = None
    """How many seconds a lease lasts. By default, it is measured; if it is stated, it is checked."""
    attempts: int | None = None
    """How often a job is handed out at most. By default, it is measured; if it is stated, it is checked."""
    expires_s: float | None = None
    """How many seconds after its put a job may vanish. Unless this is stated, a job that does is lost."""
    waive: str | Collection[str] = ()
    """The guarantees that the queue does not make, built in or stated. ``"fence"`` stands for three of them."""
    require: str | Collection[str] = ()
    """``"stale-ack"`` turns on the one guarantee that is off by default."""

    def __post_init__(self) -> None:
        for option, seconds in (("lease_s", self.lease_s), ("expires_s", self.expires_s)):
            if seconds is not None and not (type(seconds) in (int, float) and 0 < seconds < math.inf):
                raise ConfigError(f"{option} must be a positive number of seconds, not {seconds!r}")
        if self.attempts is not None and not (type(self.attempts) is int and 1 <= self.attempts <= MAX_STATED_ATTEMPTS):
            raise ConfigError(f"attempts must be a number from 1 to {MAX_STATED_ATTEMPTS}, not {self.attempts!r}")
        # The functions of the check file are not defined yet, so any identifier may turn out to be a guarantee.
        names = map(str, names_in(self.waive))
        self.require_known_names([name for name in names if name.isidentifier() and not keyword.iskeyword(name)])
        if both := _named(self.waive) & self.required:
            raise ConfigError(f"{min(guarantee.name for guarantee in both)} cannot be both waived and required")

    def require_known_names(self, stated: Collection[str]) -> None:
        """Raise ``ConfigError`` unless each name is that of a built-in guarantee, or for a waiver, a stated one."""
        waivable = [guarantee.name for guarantee in GUARANTEES if guarantee.waiver]
        _require_choices("waive", self.waive, [FENCE, *waivable, *stated])
        _require_choices("require", self.require, [FENCE, *BY_NAME])

    @property
    def required(self) -> frozenset[Guarantee]:
        return _named(self.require)

    @property
    def waived(self) -> frozenset[Guarantee]:
        """The built-in guarantees that are not checked."""
        return (_named(self.waive) | {STALE_ACK}) - self.required


def names_in(value: str | Collection[str]) -> list[str]:
    """Return the value of ``waive`` or ``require`` as a list."""
    return list(value) if isinstance(value, list | tuple | set | frozenset) else [value]  # type: ignore[list-item]


def guarantees_named(name: str) -> tuple[Guarantee, ...]:
    """Return the built-in guarantees that a name stands for."""
    return FENCED if name == FENCE else tuple(guarantee for guarantee in GUARANTEES if guarantee.name == name)


def _named(value: str | Collection[str]) -> frozenset[Guarantee]:
    return frozenset(guarantee for name in names_in(value) for guarantee in guarantees_named(name))


def _require_choices(option: str, value: str | Collection[str], choices: list[str]) -> None:
    for name in names_in(value):
        if name not in choices:
            raise ConfigError(f"cannot {option} {name!r}; the choices are {listed(list(map(repr, choices)))}")
