"""Finds out what kind of file the user named, and loads it."""

import contextlib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.host.system import IS_LINUX
from fencepost.gate.diagnosis.leniency import lenient_readings
from fencepost.gate.engine.setup import with_completed_setup
from fencepost.gate.exercises.exercise import exercise_solved_by, load_exercise
from fencepost.gate.inference.inferred import with_inferred_model
from fencepost.gate.settings import database_from_environment
from fencepost.gate.target.environment import Environment, prepared_environment
from fencepost.gate.target.loader import import_check_file, load_target
from fencepost.gate.target.options import WORKER_OPTIONS, report_ignored_options
from fencepost.gate.target.setup import declared_setup
from fencepost.gate.target.source import CALL_NAMES, PLACEHOLDER, WORKER_NAMES, Source
from fencepost.gate.target.target import Target
from fencepost.gate.workers.target import WorkerTarget


def read_source(path: Path, exercise: str | None = None) -> Source:
    """Parse a file, and raise ``ConfigError`` unless it can be checked.

    ``exercise`` is the name of the exercise that the file solves, if the user gave one on the command line.
    """
    source = Source(path.resolve())
    if not (exercise or exercise_solved_by(source) or source.names & (CALL_NAMES | WORKER_NAMES)):
        raise ConfigError(f"{path.name}: open() is missing; define open(path) to return the object to test")
    if source.placeholder_lines:
        raise ConfigError(
            f"{path.name}:{source.placeholder_lines[0]}: the template is unfinished;"
            f" replace each {PLACEHOLDER} line with your code"
        )
    return source


def load(source: Source, environment: Environment, exercise: str | None = None) -> Target | WorkerTarget:
    """Return the target in a source that comes from ``read_source``."""
    exercise = exercise or exercise_solved_by(source)
    if exercise:
        return load_exercise(exercise, source.path, environment)
    if source.is_worker:
        return _load_worker(source, environment)
    target = with_completed_setup(load_target(source, environment), environment.import_directory)
    environment.storage.keep_imported(environment.import_directory)
    if target.is_inferred:
        return with_inferred_model(replace(target, lenient_readings=lenient_readings), environment.resources)
    return target


def _load_worker(source: Source, environment: Environment) -> WorkerTarget:
    if not IS_LINUX:  # skipping a worker's waits needs the system call in which each of its threads sleeps
        raise ConfigError(f"{source.path.name}: a whole worker can be checked only on Linux; use a container")
    home = environment.import_directory
    for storage in environment.storages:
        environment.resources.callback(storage.remove, home)
    with contextlib.chdir(home):  # a worker may keep its files in its working directory
        module = import_check_file(source, source.path.stem)  # a worker finds its jobs under this name
    if setup := declared_setup(module):
        raise ConfigError(
            f"{setup.line}: @fencepost.setup cannot be used for a whole worker; create the tables in make() instead"
        )
    report_ignored_options(source, WORKER_OPTIONS)
    return WorkerTarget(module, home, environment.storages, environment.resources)


@contextlib.contextmanager
def loaded_target(path: Path) -> Iterator[Target]:
    """Load a file into this process, for a command that calls its functions itself. The guard must be installed.

    The patches stay until the process exits, so it can load only one file.
    """
    source = read_source(path)
    with prepared_environment(source, database_from_environment()) as environment:
        target = load(source, environment)
        if isinstance(target, WorkerTarget):
            raise ConfigError(f"{path} defines a worker; check it with `fencepost gate` or `fencepost chaos`")
        yield target
