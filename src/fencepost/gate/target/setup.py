"""Finds the function that a check file declares with ``@fencepost.setup``, and holds what it has stored."""

from collections.abc import Collection
from dataclasses import dataclass
from types import ModuleType
from typing import Any

from fencepost.base.declarations import is_setup
from fencepost.base.errors import ConfigError
from fencepost.gate.target.functions import CheckFunction, function_of
from fencepost.gate.target.operations import RESERVED_NAMES


@dataclass(frozen=True, kw_only=True)
class CompletedSetup:
    """A setup function that has run."""

    name: str
    content: Any
    """What it has stored, as returned by ``Storage.snapshot``. It takes the place of the empty storage."""
    elapsed_s: float
    """How far it has advanced the frozen clock. Trials start that much later, so that its data is from their past."""
    duration_s: float
    """How long it really took."""


def declared_setup(module: ModuleType) -> CheckFunction | None:
    """Return the setup function that a check file defines or imports. Raise ``ConfigError`` if there are several."""
    names = {value: name for name, value in vars(module).items() if is_setup(value)}  # one name for each function
    functions = [function_of(module, name) for name in names.values()]
    if len(functions) > 1:
        first, second, *_ = functions
        raise ConfigError(
            f"{second.line}: both {first.name}() and {second.name}() have @fencepost.setup;"
            " keep it on one of them, and call the other from there"
        )
    return functions[0] if functions else None


def validate_setup(function: CheckFunction, operations: Collection[str], *, has_server: bool) -> None:
    """Raise ``ConfigError`` unless the function can be the setup of a check file with these operations."""
    where = f"{function.line}: {function.name}()"
    if function.name in RESERVED_NAMES or function.name in operations:
        raise ConfigError(f"{where} cannot have @fencepost.setup, because trials call it; define a separate function")
    if function.is_generator:
        raise ConfigError(f"{where} has @fencepost.setup, but is a generator; remove 'yield', as there is no teardown")
    if any(parameter.default is parameter.empty for parameter in function.parameters[1:]):
        raise ConfigError(f"{where} has too many parameters; a setup function receives only the path or URL")
    if not (has_server or takes_address(function)):  # it would write to the files of the user's own configuration
        raise ConfigError(
            f"{where} has no parameter for the path of the storage; define {function.name}(path),"
            " or set STORAGE = 'postgresql' or 'redis' to get a server in $DATABASE_URL or $REDIS_URL"
        )


def takes_address(function: CheckFunction) -> bool:
    """Return whether a setup function receives the path or URL."""
    return bool(function.parameters or function.variadic)
