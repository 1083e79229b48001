"""The global variables that tell a package where its data is, and how ``open`` points them to the storage."""

import inspect
import os
import sys
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import CodeType, ModuleType

from fencepost.cli.drafts.package import Package
from fencepost.cli.drafts.storages import PATH_HINTS
from fencepost.gate.target.source import WORD

URL_SCHEMES = {"redis://": "redis", "postgres://": "postgresql", "postgresql://": "postgresql"}
PATH_WORDS = {*PATH_HINTS, "database", "directory", "filename", "root"}
RESOURCE_SUFFIXES = {".html", ".py", ".sql"}
"""A file of the package with one of these is a part of its code."""


@dataclass(frozen=True)
class StorageVariable:
    """A global variable that holds a path, the URL of a server, or a Redis client."""

    module: str
    name: str
    value: object

    @property
    def storage(self) -> str:
        """The value of ``STORAGE``, or an empty string for files."""
        if self.is_client:
            return "redis"
        return next((kind for scheme, kind in URL_SCHEMES.items() if str(self.value).startswith(scheme)), "")

    @property
    def is_client(self) -> bool:
        return type(self.value).__module__ in ("redis.client", "redis.asyncio.client")

    @property
    def path(self) -> Path:
        return Path(str(self.value))


class CallGraph:
    """Which names the functions of a package use. It goes by names alone, and so errs on the side of more calls."""

    def __init__(self, package: Package) -> None:
        self.variables: list[StorageVariable] = []
        self._names_by_function: dict[str, set[str]] = {}
        for module_name, module in sorted(sys.modules.items()):
            if package.has_module(module_name):
                self._add(module, package)

    def distances(self, function: Callable[..., object]) -> dict[str, int]:
        """Return each name that a function uses, with the number of calls that lead to its use."""
        distances: dict[str, int] = {}
        names = names_used_by(function)
        distance = 0
        while names:
            distances.update(dict.fromkeys(names, distance))
            names = {used for name in names for used in self._names_by_function.get(name, ())} - distances.keys()
            distance += 1
        return distances

    def _add(self, module: ModuleType, package: Package) -> None:
        for name, value in vars(module).items():
            variable = StorageVariable(module.__name__, name, value)
            if inspect.isfunction(value) and package.has_module(value.__module__):
                self._names_by_function.setdefault(name, set()).update(names_used_by(value))
            elif not name.startswith("__") and _is_storage(variable, package):
                self.variables.append(variable)


def names_used_by(function: Callable[..., object]) -> set[str]:
    """Return the global names and the attributes in the code of a function."""
    return set(_names_in(inspect.unwrap(function).__code__))


def redirections(variables: Sequence[StorageVariable]) -> list[str]:
    """Return the statements that point these variables to ``path``. Files keep their places relative to each other."""
    statements = []
    places = _places({variable.path for variable in variables if not variable.storage})
    if places:
        statements.append("os.makedirs(path, exist_ok=True)")
    for variable in variables:
        if variable.is_client:
            statements.append(f"{variable.module}.{variable.name} = {_client_like(variable.value)}")
        elif variable.storage:
            statements.append(f"{variable.module}.{variable.name} = path")
        else:
            join = "os.path.join" if isinstance(variable.value, str) else "pathlib.Path"
            place = f"{join}(path, {str(places[variable.path])!r})"
            statements.append(f"{variable.module}.{variable.name} = {place}")
    directories = {place for path, place in places.items() if path.is_dir()}  # the import may have created them
    statements += [f"os.makedirs(os.path.join(path, {str(each)!r}), exist_ok=True)" for each in sorted(directories)]
    return statements


def _client_like(client: object) -> str:
    module = type(client).__module__.removesuffix(".client")
    decodes = client.get_connection_kwargs().get("decode_responses")  # type: ignore[attr-defined]
    return f"{module}.Redis.from_url(path{', decode_responses=True' if decodes else ''})"


def _places(paths: Collection[Path]) -> dict[Path, Path]:
    """Return a distinct relative path for each of these."""
    places: dict[Path, Path] = {}
    for path in sorted(paths):  # a directory precedes its files
        if parent := next((each for each in path.parents if each in places), None):
            places[path] = places[parent] / path.relative_to(parent)
            continue
        place = Path(path.name or "data")
        while place in places.values():
            place = place.with_name(f"other-{place.name}")
        places[path] = place
    return places


def _is_storage(variable: StorageVariable, package: Package) -> bool:
    value = variable.value
    if variable.is_client or (isinstance(value, str) and variable.storage):
        return True
    words = {word.lower() for word in WORD.findall(variable.name)}
    is_path_string = isinstance(value, str) and bool(words & PATH_WORDS) and "://" not in value and "\n" not in value
    if not (is_path_string or isinstance(value, os.PathLike)):
        return False
    holds_code = package.location is not None and package.location.is_relative_to(variable.path.absolute())
    return not holds_code and not (variable.path.suffix in RESOURCE_SUFFIXES and os.path.exists(variable.path))


def _names_in(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names_in(constant)
