"""Prints what Fencepost leaves patched. It runs as a script, because the test process has imported everything."""

import contextlib
import importlib
import inspect
import os
import pkgutil
import sys
from collections.abc import Iterator
from pathlib import Path

PATCHED_MODULES = (
    "asyncio",
    "asyncpg.protocol",
    "builtins",
    "fcntl",
    "os",
    "psycopg",
    "select",
    "selectors",
    "signal",
    "socket",
    "sqlite3",
    "sqlite3.dbapi2",
    "subprocess",
    "threading",
    "time",
)
"""The modules that Fencepost patches at some time, or that hold a class that it patches."""


def attributes() -> dict[str, object]:
    """Return all that a patch could replace in those modules and their classes, by qualified name."""
    found: dict[str, object] = {}
    for module_name in PATCHED_MODULES:
        for name, value in vars(importlib.import_module(module_name)).items():
            if callable(value):
                found[f"{module_name}.{name}"] = value
            if inspect.isclass(value):
                for member_name, member in vars(value).items():
                    if callable(member) or inspect.ismethoddescriptor(member):
                        found[f"{module_name}.{name}.{member_name}"] = member
    for name in ("supports_dir_fd", "supports_fd", "supports_follow_symlinks"):
        for function in getattr(os, name):
            found[f"os.{name}[{function!r}]"] = function
    return found


def import_hooks() -> list[object]:
    """Leave out that of six, which time-machine imports through dateutil if that is installed."""
    return [finder for finder in sys.meta_path if type(finder).__module__ != "six"]


@contextlib.contextmanager
def reporting_changes(label: str) -> Iterator[None]:
    """Print each attribute that is different at the end of the context."""
    before = attributes()
    hooks = import_hooks()
    yield
    after = attributes()
    for name in sorted(before.keys() | after.keys()):
        if before.get(name) is not after.get(name):
            print(f"{label} changes {name}")
    if import_hooks() != hooks:
        print(f"{label} changes sys.meta_path")


def import_every_module() -> None:
    """Import the whole package, one module at a time."""
    importing = ""

    def report_audit_hook(event: str, _arguments: tuple[object, ...]) -> None:
        if event == "sys.addaudithook":
            print(f"{importing} adds an audit hook")

    sys.addaudithook(report_audit_hook)
    with reporting_changes("fencepost"):
        package = importlib.import_module("fencepost")
    for module in pkgutil.walk_packages(package.__path__, "fencepost."):
        importing = module.name
        with reporting_changes(module.name):
            importlib.import_module(module.name)


def use_instruments() -> None:
    """Install the instruments, enter each of their contexts, and leave them again."""
    with reporting_changes("Instruments"):
        instruments = importlib.import_module("fencepost.storage.interception.instruments").Instruments()
        with (
            instruments.installed(),
            instruments.watching(lock_timeout_ms=0, sql_follows_clock=True),
            instruments.clock.frozen(),
        ):
            instruments.clock.advance(1)
    if "pytest" in sys.modules:
        print("Instruments leaves pytest in sys.modules")


def run_races(path: Path) -> None:
    """Run a race on each kind of database."""
    sys.path.append(str(Path(__file__).parents[1]))
    clients = importlib.import_module("tests.races.clients")
    fencepost = importlib.import_module("fencepost")

    def race_on(database: contextlib.AbstractContextManager) -> None:
        with database as opened:
            opened.own("CREATE TABLE counter AS SELECT 0 AS n")
            opened.race(lambda db, _who: db("UPDATE counter SET n = n + 1"))

    with reporting_changes("SQLite"):
        race_on(clients.sqlite_clients(path))
    with reporting_changes("PostgreSQL"), fencepost.postgres() as url:
        race_on(clients.postgres_clients(url))


if __name__ == "__main__":
    if sys.argv[1] == "imports":
        import_every_module()
    elif sys.argv[1] == "races":
        run_races(Path(sys.argv[2]))
    else:
        use_instruments()
