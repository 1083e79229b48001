"""Finds the effects of a pull request that a copy of the base revision's files does not undo.

Each ``require_`` function raises ``ConfigError`` with the reason why the base cannot stand for itself.
"""

import contextlib
import importlib.metadata
import inspect
import json
import re
import sys
from collections.abc import Collection, Iterable, Iterator, Mapping
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path

from fencepost.base.call_sites import INSTALLED_PACKAGES
from fencepost.base.errors import ConfigError
from fencepost.drivers.postgres import Destination
from fencepost.findings.paths import relative_path
from fencepost.sandbox.endpoints import Endpoint, postgres_endpoints
from fencepost.storage.guard.addresses import ServerKind, ServerURL
from fencepost.storage.postgres.connection import Client, QueryFailed, open_connection
from fencepost.storage.sqlite.files import is_database
from fencepost.web.plugin.base_revision.contacts import Contacts
from fencepost.web.recording.edits import files
from fencepost.web.recording.edits.git import WorkingTree

_ASSIGNMENT = re.compile(rb"\b([A-Z][A-Z\d_]+)=|^\W*(?:ENV |export )?([A-Z][A-Z\d_]+)\s*[:=]")
"""A variable in ``LOCKS=off pytest`` of a Makefile, ``LOCKS: off`` of a workflow, or ``LOCKS = off`` of tox.ini."""
_WORD = re.compile(r"[A-Za-z\d][\w.-]*")
_COMMENT = re.compile(rb"(^|\s)#.*")

_HAS_TABLES = "SELECT EXISTS (SELECT FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema'))"
_DATABASES = "SELECT datname FROM pg_database"
_LIBPQ_OPTIONS = {"connect_timeout": "10"}


# Packages


def require_same_packages(tree: WorkingTree) -> None:
    """The installed packages may suit the base after a line was added, but not after a version was raised."""
    for file in _changed_set_up_files(tree):
        old, new = _lines_of(tree, file)
        if files.is_source_of_extension(file):
            if _has_own_extension(tree.root):
                raise ConfigError(f"{file} has changed, and the compiled extension of the project may be built from it")
        elif not old <= new:
            raise ConfigError(f"{file} has changed, so it may need other packages than those installed")


def added_requirements(tree: WorkingTree) -> dict[str, str]:
    """Return the names that may stand for packages on the added lines, each with its file.

    Such a line may pin another release of an indirect dependency, so the base must not import that package.
    """
    found: dict[str, str] = {}
    for file in _changed_set_up_files(tree):
        if files.is_source_of_extension(file):
            continue
        old, new = _lines_of(tree, file)
        for line in new - old:
            words = _WORD.findall(_COMMENT.sub(b"", line).decode(errors="replace"))
            found |= dict.fromkeys(map(_normalized, words), file)
    return found


def imported_packages(root: Path) -> set[str]:
    """Return the imported packages that are not in ``root``, by the names of their modules and their distributions."""
    names = {name for name, origin in imported_files() if "." not in name and _is_installed(origin, root)}
    names -= sys.stdlib_module_names
    distributions = importlib.metadata.packages_distributions()
    return {_normalized(each) for name in names for each in (name, *distributions.get(name, ()))}


def imported_files() -> Iterator[tuple[str, Path]]:
    """Yield the name and the file of each module."""
    for name, module in list(sys.modules.items()):
        origin = inspect.getattr_static(module, "__file__", None)  # `getattr` would load a lazy module
        if isinstance(origin, str):
            yield name, Path(origin)
        elif (origin is None) and inspect.getattr_static(module, "__path__", None) is not None:
            yield name, Path("/", name)  # a namespace package has no file


def _is_installed(origin: Path, root: Path) -> bool:
    return INSTALLED_PACKAGES in str(origin) or not origin.resolve().is_relative_to(root)


def _normalized(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()  # as in PEP 503


def _changed_set_up_files(tree: WorkingTree) -> Iterator[str]:
    for file in filter(files.is_set_up, sorted(tree.former_modes)):
        if files.set_up_in(file, tree.read_old(file)) != files.set_up_in(file, tree.read(file)):
            yield file


def _has_own_extension(root: Path) -> bool:
    """Return whether compiled code is imported from the checkout, or was installed from there."""
    suffixes = tuple(EXTENSION_SUFFIXES)
    if any(origin.name.endswith(suffixes) and not _is_installed(origin, root) for _, origin in imported_files()):
        return True
    for distribution in importlib.metadata.distributions():
        url = json.loads(distribution.read_text("direct_url.json") or "{}").get("url", "")
        is_own = f"{url}/".startswith(f"{root.as_uri()}/")
        if is_own and any(file.name.endswith(suffixes) for file in distribution.files or ()):
            return True
    return False


# Variables


def require_same_variables(tree: WorkingTree, environment: Mapping[str, str]) -> None:
    """Whatever has started the tests may have taken variables from a changed file, as tox, make and CI do.

    If the project itself reads such a file, its variables are not in the ``environment`` with which Python has started.
    """
    for file in sorted(tree.former_modes):
        if file.endswith(".py") or files.is_inert(file) or files.is_template(file) or tree.is_directory(file):
            continue
        old, new = _lines_of(tree, file)
        if any(b"\0" in line for line in old | new):
            continue  # it is binary
        edited = _assigned_variables(old ^ new)
        # `USD: 5` may also vanish from a file of data, so a removal counts only if a module has that name.
        unset = {name for name in edited - _assigned_variables(new) if _is_in_any_module(name, tree)}
        if doubtful := sorted(unset | edited.intersection(environment)):
            raise ConfigError(f"{file} has changed the variable {doubtful[0]}, whose former value it would not get")


def _is_in_any_module(name: str, tree: WorkingTree) -> bool:
    return any(name.encode() in tree.read(file) for file in tree.files if file.endswith(".py"))


def _assigned_variables(lines: Iterable[bytes]) -> set[str]:
    matches = (match for line in lines for match in _ASSIGNMENT.finditer(_COMMENT.sub(b"", line)))
    return {(match[1] or match[2]).decode() for match in matches}


def _lines_of(tree: WorkingTree, file: str) -> tuple[set[bytes], set[bytes]]:
    """Return the old and the new lines of a file."""
    return set(tree.read_old(file).splitlines()), set(tree.read(file).splitlines())


# Databases


def require_no_kept_tables(schema_edit: str, contacts: Contacts, root: Path) -> None:
    """In a database that has outlived the first run, the base would use the new schema, or leave the old one behind."""
    sqlite_files = sorted(contacts.fixed_paths(contacts.sqlite_databases, root))
    kept = [relative_path(path) for path in sqlite_files if is_database(path)]
    if kept := kept or sorted(_kept_postgres_databases(contacts.postgres_databases)):
        raise ConfigError(f"the edit to {schema_edit} may change the schema, and the database {kept[0]} is kept")


def _kept_postgres_databases(destinations: Collection[Destination]) -> set[str]:
    """Return the databases that have tables, or of which that cannot be found out."""
    with_tables = set()
    unreachable = []
    existing: dict[Endpoint, set[str]] = {}
    for destination in destinations:
        try:
            with contextlib.closing(_client_for(destination)) as client:
                existing[_server_of(destination)] = {name for (name,) in client.query(_DATABASES)}
                if client.query(_HAS_TABLES) == [(True,)]:
                    with_tables.add(destination.database)
        except QueryFailed:
            unreachable.append(destination)
    # The error for a dropped database has no code, and depends on the language. But another database can confirm it.
    may_exist = [each for each in unreachable if each.database in existing.get(_server_of(each), [each.database])]
    return with_tables | {each.database for each in may_exist}


def _server_of(destination: Destination) -> Endpoint:
    return next(postgres_endpoints(destination))


def _client_for(destination: Destination) -> Client:
    directory, _, socket_port = destination.socket_path.rpartition("/.s.PGSQL.")
    address = {
        "host": directory or destination.host,
        "hostaddr": destination.hostaddr,
        "port": socket_port or destination.port,
        "service": destination.service,
    }
    url = ServerURL(
        ServerKind.POSTGRES,
        user=destination.user,
        password=destination.password,
        database=destination.database,
        parameters={name: value for name, value in address.items() if value},
    )
    return Client(lambda: open_connection(url, _LIBPQ_OPTIONS))
