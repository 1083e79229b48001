"""Imports a check file, validates it, and makes a ``Target`` of it."""

from types import ModuleType

from fencepost.errors import ConfigError
from fencepost.guard.callers import raising_line
from fencepost.guard.rules import guard
from fencepost.model.base import WAIT, Model
from fencepost.program.effects import stub_effects
from fencepost.target.environment import Environment
from fencepost.target.options import (
    OPTIONS_WITH_A_MODEL,
    OPTIONS_WITHOUT_A_MODEL,
    OptionReader,
    warn_of_ignored_options,
)
from fencepost.target.source import Source, module_at
from fencepost.target.syntax import syntax_tree
from fencepost.target.target import Target


def import_check_file(source: Source, name: str) -> ModuleType:
    """Import a check file under this name. Raise ``ConfigError`` if that fails."""
    try:
        with guard.allowing_unseen_drivers():
            module = module_at(source.path, name, source.package)
    except ConfigError:
        raise
    except (Exception, SystemExit) as error:
        problem = f"{type(error).__name__}: {error} ({raising_line(error)})"
        raise ConfigError(f"{source.path} cannot be imported: {problem}") from error
    syntax_tree(module)  # cache it now: the user may edit the file during the run
    OptionReader(module).check_storage(source)
    return module


def load_target(source: Source, environment: Environment) -> Target:
    """Import a check file whose functions Fencepost calls.

    If the file has no ``MODEL``, the target has an empty one until ``engine.inferred.with_inferred_model`` replaces it.
    """
    name = source.path.stem
    # A check file called diskcache.py must not shadow the package that it imports, so add a suffix to its name.
    module = import_check_file(source, f"{name} as a system")
    environment.hide_other_servers()  # again, because the import may have loaded a .env file
    environment.storage.keep_imported(environment.import_directory)
    reader = OptionReader(module)
    stub_effects(reader.effects())

    is_inferred = "MODEL" not in source.names
    warn_of_ignored_options(source, OPTIONS_WITHOUT_A_MODEL if is_inferred else OPTIONS_WITH_A_MODEL)
    model = Model() if is_inferred else getattr(module, "MODEL", None)
    if not isinstance(model, Model):
        raise ConfigError(f"{name}: MODEL must be a fencepost.Model, such as LeaseQueue(); it is {model!r}")
    target = Target(
        name=name,
        module=module,
        model=model,
        storage=environment.storage,
        instruments=environment.instruments,
        options=reader.options(is_inferred=is_inferred),
        is_inferred=is_inferred,
    )
    _validate(target)
    return target


def _validate(target: Target) -> None:
    """Raise ``ConfigError`` unless the functions of the module fit its model and its options."""
    name = target.name
    required = [operation for operation in ("open", *target.model.operations) if operation != WAIT]
    missing = [operation for operation in required if not callable(getattr(target.module, operation, None))]
    if missing:
        raise ConfigError(f"{name}: the model has operations that the file has no function for: {', '.join(missing)}")

    opener = target.function("open")
    if not opener.parameters and not opener.variadic:
        raise ConfigError(f"{name}: open needs a parameter, the path of what it opens")
    for option, is_set in (("FORKS", target.options.forks), ("THREADS", target.options.threads)):
        if is_set and opener.is_coroutine:
            raise ConfigError(f"{name}: {option} is for files without coroutines: these belong to one event loop")
    if not (target.is_inferred or target.observer or target.model.probes):
        raise ConfigError(f"{name}: nobody sees what is in the file: define observe(path), or probes in the model")
