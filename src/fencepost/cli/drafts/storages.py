"""Finds the parameter through which a function or a class gets its storage, and what to pass for it."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from inspect import Parameter

from fencepost.cli.drafts.examples import is_required
from fencepost.cli.drafts.package import Package
from fencepost.gate.target.source import WORD

PATH_HINTS = ("path", "file", "dir", "folder", "db", "location", "url", "dsn")
"""Words that suggest that a parameter is the location of the data. The likeliest come first."""
CONNECTION_WORDS = {"client", "con", "conn", "connection", "db", "engine", "pool", "r", "redis", "session", "valkey"}
"""A parameter without a known type may be a connection if its name ends with one of these."""
ENDS_TRANSACTIONS = r"(?i:\bcommit\b)|\.(transaction|begin)\(|\bwith (self\.)?_?(con|conn|connection|db):"
NEVER_COMMITS = (
    "the code never commits, so the connection is in autocommit mode; "
    "if your callers begin a transaction, do the same in each operation"
)


@dataclass(frozen=True)
class StorageArgument:
    """What to pass for a parameter. In ``template``, ``{}`` stands for the path or the URL of the storage."""

    parameter: str
    template: str = "{}"
    module: str = ""
    """What the template needs to have imported."""
    storage: str = ""
    """The value of ``STORAGE``, unless that is the default."""
    remark: str = ""
    """What the user should know about this choice."""

    @property
    def is_connection(self) -> bool:
        return bool(self.module)

    def expression(self, location: str = "path") -> str:
        return self.template.replace("{}", location)


@dataclass(frozen=True)
class _Driver:
    module: str
    type_name: str
    storage: str
    template: str
    autocommit: str = ""
    """The argument that makes each statement commit, unless that is so anyway."""

    @property
    def is_async(self) -> bool:
        return "await" in self.template or "asyncio" in self.module

    def has_type(self, annotation: str) -> bool:
        """Return whether an annotation names this kind of connection, and no other driver's."""
        packages = {driver.module.partition(".")[0] for driver in _DRIVERS}
        named = packages.intersection(re.findall(r"\w+", annotation))
        is_named = named <= {self.module.partition(".")[0]}
        return is_named and re.search(rf"\b(Strict)?{self.type_name}\b", annotation, re.IGNORECASE) is not None

    def argument(self, parameter: str, package: Package) -> StorageArgument:
        if self.autocommit and not package.mentions(ENDS_TRANSACTIONS):
            template = f"{self.template.removesuffix(')')}, {self.autocommit})"
            return StorageArgument(parameter, template, self.module, self.storage, NEVER_COMMITS)
        return StorageArgument(parameter, self.template, self.module, self.storage)


_SQLITE_ENGINE = 'sqlalchemy.create_engine("sqlite:///" + {})'
_DRIVERS = (
    _Driver("redis", "Redis", "redis", "redis.Redis.from_url({})"),
    _Driver("redis.asyncio", "Redis", "redis", "redis.asyncio.Redis.from_url({})"),
    _Driver("valkey", "Valkey", "redis", "valkey.Valkey.from_url({})"),
    _Driver("sqlalchemy", "Engine", "", _SQLITE_ENGINE),
    _Driver("sqlalchemy.orm", "Session", "", f"sqlalchemy.orm.Session({_SQLITE_ENGINE})"),
    _Driver("aiosqlite", "Connection", "", "await aiosqlite.connect({})", "isolation_level=None"),
    _Driver("sqlite3", "Connection", "", "sqlite3.connect({})", "isolation_level=None"),
    _Driver("asyncpg", "Connection", "postgresql", "await asyncpg.connect({})"),
    _Driver("asyncpg", "Pool", "postgresql", "await asyncpg.create_pool({}, min_size=1)"),
    _Driver("psycopg", "Connection", "postgresql", "psycopg.connect({})", "autocommit=True"),
    _Driver("psycopg", "AsyncConnection", "postgresql", "await psycopg.AsyncConnection.connect({})", "autocommit=True"),
    _Driver("psycopg2", "Connection", "postgresql", "psycopg2.connect({})"),
)
_SERVERS = {
    "redis": ("redis", "valkey"),
    "postgresql": ("asyncpg", "psycopg", "psycopg2"),
}


def connections(parameters: Sequence[Parameter], package: Package, *, is_async: bool) -> Iterator[StorageArgument]:
    """Yield the connections that one of these parameters may expect."""
    for parameter in parameters:
        drivers = _drivers_for(parameter, package)
        for driver in sorted(drivers, key=lambda driver: driver.is_async != is_async):
            if is_async or not driver.is_async:
                yield driver.argument(parameter.name, package)


def locations(parameters: Sequence[Parameter], package: Package) -> Iterator[StorageArgument]:
    """Yield the parameters whose names suggest a path or a URL."""
    for hint in PATH_HINTS:
        for parameter in parameters:
            if hint in parameter.name.lower() and parameter.annotation not in (int, bool):
                is_url = re.search("url|dsn", parameter.name.lower())
                yield StorageArgument(parameter.name, storage=server_of(package) if is_url else "")


def server_of(package: Package) -> str:
    """Return the kind of server whose driver a package imports, or an empty string if it can use SQLite."""
    if package.imports("sqlite3"):
        return ""
    return next((kind for kind, modules in _SERVERS.items() if any(map(package.imports, modules))), "")


def _drivers_for(parameter: Parameter, package: Package) -> list[_Driver]:
    annotation = "" if parameter.annotation is Parameter.empty else str(parameter.annotation)
    imported = [driver for driver in _DRIVERS if package.imports(driver.module.partition(".")[0])]
    if typed := [driver for driver in imported if driver.has_type(annotation)]:
        return typed
    words = [word.lower() for word in WORD.findall(parameter.name)]
    has_other_default = not is_required(parameter) and parameter.default is not None
    if parameter.annotation in (str, int, bool) or has_other_default or not CONNECTION_WORDS.intersection(words[-1:]):
        return []
    if named := [driver for driver in _DRIVERS if driver.module.partition(".")[0] in words]:
        return named
    if words[-1] == "db" and not imported:
        return []
    # Code that is given its connection need not import the driver.
    return imported or [driver for driver in _DRIVERS if driver.module in ("sqlite3", "redis")]
