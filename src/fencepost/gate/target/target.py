"""The code under test, together with everything that the engine must know to check it."""

import inspect
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from types import ModuleType
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.gate.target.direct_state import DirectState
from fencepost.gate.target.effects import EffectStubs
from fencepost.gate.target.frameworks import uses_web_framework
from fencepost.gate.target.functions import CheckFunction, CloseStyle, function_of
from fencepost.gate.target.module_state import ModuleState
from fencepost.gate.target.options import Options
from fencepost.gate.target.setup import CompletedSetup
from fencepost.gate.violations.violation import Clause, Reading, Violation
from fencepost.model.base import WAIT, Call, Model
from fencepost.model.conventions import Conventions
from fencepost.model.generated import Places
from fencepost.model.history import Operation
from fencepost.model.queries import conventions_of
from fencepost.model.stated import StatedGuarantee
from fencepost.storage.base import Storage
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.parts import Part

LenientReadings = Callable[[Model, Sequence[Operation], Collection[Any], Collection[int]], Sequence[Reading]]
"""Returns the ways in which some operations that the model forbids in some states are probably harmless.

The last argument has the positions of the operations whose results a stated guarantee has found correct.
"""


@dataclass(frozen=True, kw_only=True)
class Traits:
    """What the engine may assume about a target. The defaults are for a user's check file, of which little is known."""

    has_plain_calls: bool = False
    """No operation reads a clock, sleeps, is a coroutine or returns a ticket, so calls need no bookkeeping."""
    has_stateless_handles: bool = False
    """All state is in the storage. A client needs no thread of its own, and a process can serve many trials."""
    reuse_obstacle: str = ""
    """Why a handle cannot serve one trial after another, if that is known."""
    may_wrap_lock_errors: bool = True
    """An error that was raised while a lock error was being handled counts as a lock error, whatever its type."""
    may_have_mistakes: bool = True
    """The user wrote the module that calls the code under test, so an error in it may be a typo, not a bug."""
    simplifies_findings: bool = True
    """A finding is tried again without its fault, or in a fixed schedule. An exercise has thorough checks for both."""


@dataclass(eq=False, kw_only=True)
class Target:
    """A check file that has been imported. ``docs/check-file-reference.md`` describes its functions."""

    name: str
    module: ModuleType
    model: Model
    storage: Storage[Any]
    instruments: Instruments
    options: Options = field(default_factory=Options)
    stated: Sequence[StatedGuarantee] = ()
    """The functions with ``@fencepost.guarantee``."""
    is_inferred: bool = False
    """Whether the file has no ``MODEL``. Its results are then normalized, and a ticket stands for a whole result."""
    generated_in: Callable[[str], Places] = lambda _function: ()
    """Returns where the results of an operation, or of ``observe``, have values that differ in each run."""
    lenient_readings: LenientReadings | None = None
    shrinker: Callable[[Any, Sequence[Operation]], Violation | None] | None = None
    """Takes the place of ``shrink_calls``, and has the same arguments."""
    traits: Traits = field(default_factory=Traits)
    direct_state: DirectState | None = None
    """Reads and writes the state without calling the code under test, if the model describes the stored rows."""
    effects: EffectStubs | None = None
    """What the check file lists in ``EFFECTS``, if anything."""
    setup: CompletedSetup | None = None
    """Present once the function with ``@fencepost.setup`` has run."""
    recovered_parts: Sequence[Part] = ()
    """The data in which ``open`` recovers unfinished work, if the engine must allow for that; see ``Restarts``."""
    module_state: ModuleState = field(default_factory=ModuleState)
    close_style: CloseStyle = CloseStyle.PLAIN
    """How the last handle was closed, for the reproducer of a file without a ``close`` function."""

    def import_code(self) -> None:
        """Import any code under test that ``module`` did not import itself. Each check calls this in its process."""

    def clauses_on(self, topic: str) -> Sequence[Clause]:  # noqa: ARG002 - for subclasses
        """Return the clauses of the target's contract that cover a technique or an operation."""
        return ()

    def defines(self, name: str) -> bool:
        """Return whether the module has one of the optional functions, such as ``wait`` or ``forked``."""
        return hasattr(self.module, name)

    def function(self, name: str) -> CheckFunction:
        return function_of(self.module, name)

    def is_coroutine(self, name: str) -> bool:
        """Return whether the module has a coroutine function of this name."""
        return callable(getattr(self.module, name, None)) and self.function(name).is_coroutine

    @property
    def conventions(self) -> Conventions:
        return conventions_of(self.model)

    def require_exact_model(self) -> None:
        """Raise ``ConfigError`` for a model that has no states to explore, and does not know the results of calls."""
        if not self.conventions.is_exact:
            raise ConfigError(f"{self.name}: only `fencepost gate` and `fencepost chaos` can use QueueGuarantees")

    def client_for(self, call: Call, default: int = 0) -> int:
        """Return the client that must make a call, or ``default`` if any may."""
        client = self.conventions.client_for(call)
        return default if client is None else client

    @property
    def depends_on_time(self) -> bool:
        """Whether time can pass between operations, so that the storage's clock must follow Python's."""
        return self.is_inferred or self.conventions.has_long_waits or hasattr(self.model, WAIT)

    @property
    def observer(self) -> Callable[[str], object] | None:
        """The function that reads the state at an address. Without one, the model's probes are called."""
        return getattr(self.module, "observe", None)

    @property
    def may_keep_connection(self) -> bool:
        """Whether a web framework may hold a connection that outlives the handles, because nothing closes it."""
        return uses_web_framework() and not self.defines("close")

    @property
    def can_close(self) -> bool:
        """Whether the check file or the last handle has a ``close``."""
        return self.defines("close") or self.close_style not in (CloseStyle.NONE, CloseStyle.COLLECTED)

    def close(self, handle: Any) -> object:
        """Close a handle, and record how in ``close_style``. The caller must await the result if it is awaitable."""
        if self.defines("close"):
            return self.module.close(handle)
        if not hasattr(handle, "close"):
            if self.close_style is not CloseStyle.COLLECTED:
                self.close_style = CloseStyle.NONE
            return None
        result = handle.close()
        self.close_style = CloseStyle.AWAITED if inspect.isawaitable(result) else CloseStyle.PLAIN
        return result
