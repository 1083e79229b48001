"""Finds out what a file is, and makes a system of it: somebody's own, or a solution of one of the two exercises."""

import contextlib
import inspect
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any

from fencepost.engine.stopwatch import under_way
from fencepost.errors import Clause, ConfigError
from fencepost.exercises.contract import read
from fencepost.guard import environment
from fencepost.guard.addresses import ServerKind
from fencepost.guard.callers import raising_line
from fencepost.guard.rules import guard
from fencepost.model.base import Model
from fencepost.program.effects import stub_effects
from fencepost.reproducer import render as story
from fencepost.storage.scratch import scratch_directory
from fencepost.target import options
from fencepost.target.functions import function_of, syntax_tree
from fencepost.target.options import Options, PowerCut
from fencepost.target.source import Source, module_at
from fencepost.transitional import Files, until_the_end
from fencepost.workers.target import Jobs

EXERCISES = {"client": "open_store apply_event consume_line run_client", "worker": "open_queue enqueue claim finish"}
"""The functions that tell that a file solves one; a file in ``exercises`` says how they are called."""


@dataclass
class Target:
    """``subject``: functions, as in ``docs/your-system.md``. ``solution``: the file under test, if it solves an
    exercise; otherwise the subject itself is under test.
    ``tables``: how its rows are read and written, if they are its state. ``contract``: clauses that are tried as well.
    ``alone``: it promises nothing if it is used by more than one at a time. ``threads``: several may use one handle.
    ``forks``: a copy of the process may have it, too. ``shared``: several tasks may use it, if there are coroutines.
    ``plain``: it has no model but what it does by itself; its replies are compared as plain values, and what a call
    returns is also what later calls get. ``power_cut``: what it promises if the machine loses its power.
    ``versions``: folders with packages; an empty name stands for what is installed.
    """

    name: str
    model: Model
    subject: Any
    solution: Path | None = None
    storage: Any = field(default_factory=Files)
    tables: Any = None
    contract: Path | None = None
    alone: bool = False
    threads: bool = False
    forks: bool = False
    shared: bool = True
    plain: bool = False
    power_cut: PowerCut = PowerCut.ATOMIC
    versions: Sequence[str] = ()

    def begin(self) -> None:
        """Import the solution, if that has not been done: until then, none of its code has run in this process."""
        if self.solution and not getattr(self.subject, self.name):
            with under_way(f"import {self.name}"):
                setattr(self.subject, self.name, module_at(self.solution, self.name))

    def waits(self, operation: str) -> bool:
        """Whether this one is a coroutine."""
        return callable(getattr(self.subject, operation, None)) and function_of(self.subject, operation).is_coroutine

    def clauses_on(self, subject: str) -> list[Clause]:
        """What the contract says on a technique, or on an operation."""
        clauses = read(self.contract).clauses if self.contract else ()
        return [clause for clause in clauses if f"`{subject}`" in clause.source.partition("Also tried by:")[2]]


def load_calls(path: Path) -> Target:
    """The system in this file, whose functions are to be called: a worker has none."""
    if isinstance((system := load(path.resolve())).model, Jobs):
        raise ConfigError(f"{path} starts a worker: only `fencepost gate` and `fencepost chaos` are for these")
    return system


def load(path: Path, exercise: str = "") -> Target:
    """The system in this file; or the solution of this exercise, or of the exercise whose functions it defines."""
    source = Source(path)
    exercise = exercise or _exercise_of(source)
    if not exercise and not source.names & {"open", "MODEL", "WORKER", "worker"}:
        raise ConfigError(f"{path} defines no open(path), which returns what its other functions work with")
    sys.path += source.import_path
    environment.add_secrets()
    storage = _storage(source.storage)
    home = _first_storage(storage)
    if exercise:
        return _solution(path, exercise, storage, home)
    if source.names & {"open", "MODEL"}:
        return _functions(source, storage, home)
    return _whole_worker(source, storage, home)


def _exercise_of(source: Source) -> str:
    if "MODEL" in source.names:
        return ""
    return next((name for name, functions in EXERCISES.items() if source.names >= set(functions.split())), "")


def _storage(kind: ServerKind | None) -> Any:
    """Each module patches its drivers as it is imported, so only the one that is needed is."""
    if kind is ServerKind.REDIS:
        return import_module("fencepost.storage.redis_server").old_storage()
    if kind is ServerKind.POSTGRES:
        try:
            postgres = import_module("fencepost.storage.postgres_server")
        except ImportError as error:
            raise ConfigError(f"PostgreSQL needs the extra: pip install 'fencepost[postgres]' ({error})") from None
        return postgres.old_storage()
    return Files()


def _first_storage(storage: Any) -> Path:
    """Make a storage for the import, and point the environment at it: settings are often read only then."""
    home = until_the_end.enter_context(scratch_directory()) / "storage"
    home.mkdir()
    if storage.kind:
        storage.load(home, {})
        guard.import_storage = guard.storage
    _hide_other_servers(storage, home)
    return home


def _hide_other_servers(storage: Any, home: Path) -> None:
    environment.add_secrets()
    environment.hide_other_servers(storage.kind, Path(Files().path(home)), guard.policy)


def _imported(source: Source, name: str) -> ModuleType:
    try:
        with guard.setup():
            subject = module_at(source.path, name, source.package)
    except ConfigError:
        raise
    except (Exception, SystemExit) as error:
        problem = f"{type(error).__name__}: {error} ({raising_line(error)})"
        raise ConfigError(f"{source.path} cannot be imported: {problem}") from error
    syntax_tree(subject)  # now, as the file may be edited during the run
    Options(subject).check_storage(source)
    return subject


def _solution(path: Path, exercise: str, storage: Any, home: Path) -> Target:
    """Only these adapters have tables and a contract. In a user's file, such names are the user's own."""
    subject: Any = module_at(Path(__file__).parents[1] / "exercises" / f"{exercise}.py", f"{exercise} as a system")
    storage.keep_imported(home)
    if storage.kind:
        vars(subject).update(subject.ON_A_SERVER)
    subject.TABLES.storage = storage
    subject.observe = subject.TABLES.observe
    system = _system(exercise, subject.MODEL, subject, storage)
    system.solution = path
    system.tables = subject.TABLES
    system.contract = subject.CONTRACT
    return system


def _whole_worker(source: Source, storage: Any, home: Path) -> Target:
    """The worker that this file starts. It finds its storage by the usual environment variables, or in its folder."""
    until_the_end.callback(storage.remove, home)
    with contextlib.chdir(home):
        subject = _imported(source, source.path.stem)  # by this name, a worker finds its jobs
    options.warn_of_ignored_options(source, options.OF_WORKERS)
    return Target(source.path.stem, Jobs(subject, home, storage), subject, storage=storage)


def _functions(source: Source, storage: Any, home: Path) -> Target:
    """The system whose operations are the functions of this file."""
    name = source.path.stem
    subject = _imported(source, f"{name} as a system")  # it may be called as what it imports
    _hide_other_servers(storage, home)  # again: the import may have loaded a .env file
    storage.keep_imported(home)
    stub_effects(Options(subject).effects())
    if "MODEL" not in source.names:
        options.warn_of_ignored_options(source, options.WITHOUT_A_MODEL)
        return _undisturbed(name, subject, storage)
    options.warn_of_ignored_options(source, options.WITH_A_MODEL)
    model = getattr(subject, "MODEL", None)
    if not isinstance(model, Model):
        raise ConfigError(f"{name}: MODEL must be a fencepost.Model, such as LeaseQueue(); it is {model!r}")
    system = _system(name, model, subject, storage)
    if not hasattr(subject, "observe") and not model.probes:
        raise ConfigError(f"{name}: nobody sees what is in the file: define observe(path), or probes in the model")
    return system


def _undisturbed(name: str, subject: ModuleType, storage: Any) -> Target:
    """The system without a model: it is asked itself what is right."""
    from fencepost.engine.baseline import Quiet  # noqa: PLC0415 - it asks an instance of this system
    from fencepost.engine.inferred import Undisturbed  # noqa: PLC0415

    model = Undisturbed(subject, Options(subject).seconds("WAIT"))
    system = _system(name, model, subject, storage, plain=True)
    model.quiet = Quiet(system)
    until_the_end.callback(model.quiet.end)
    return system


def _system(name: str, model: Model, subject: Any, storage: Any, *, plain: bool = False) -> Target:
    needed = [operation for operation in ("open", *model.operations) if operation != "wait"]
    if missing := [operation for operation in needed if not callable(getattr(subject, operation, None))]:
        raise ConfigError(f"{name}: the model has operations that the file has no function for: {', '.join(missing)}")
    opener = function_of(subject, "open")
    if not opener.parameters and not opener.variadic:
        raise ConfigError(f"{name}: open needs a parameter, the path of what it opens")
    given = Options(subject)
    for option in ("FORKS", "THREADS"):
        if given.flag(option) and opener.is_coroutine:
            raise ConfigError(f"{name}: {option} is for files without coroutines: these belong to one event loop")
    if not hasattr(subject, "close"):
        subject.close = _Close()
    story.introduce(subject, storage, plain=plain)
    return Target(
        name,
        model,
        subject,
        storage=storage,
        alone=given.flag("ALONE"),
        threads=given.flag("THREADS"),
        forks=given.flag("FORKS"),
        shared=given.flag("SHARED", default=True),
        plain=plain,
        power_cut=given.power_cut(),
        versions=given.versions(),
    )


class _Close:
    """Closes a handle, if that is possible. ``program``: the line that does it."""

    program = "{}.close()"

    def __call__(self, handle: Any) -> Any:
        closing = handle.close() if hasattr(handle, "close") else None
        self.program = "await " * inspect.isawaitable(closing) + "{}.close()" if hasattr(handle, "close") else ""
        return closing
