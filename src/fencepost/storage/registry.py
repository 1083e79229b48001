"""The kinds of storage, and how a check file chooses one. To add a storage, add its entry to ``STORAGE_TYPES``."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.storage.base import Storage
from fencepost.storage.files.storage import FileStorage
from fencepost.storage.guard.addresses import ServerKind, ServerURL, parse_option
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.resources import Resources

# ruff: noqa: PLC0415 - a server's storage is imported only if it is used: its driver may be missing, and is slow to load


@dataclass(frozen=True, kw_only=True)
class StorageType:
    """One kind of storage."""

    prefixes: tuple[str, ...]
    """``STORAGE = "..."`` chooses this type if the value starts with one of these."""
    create: Callable[[Instruments, Resources, str], Storage[Any]]
    """Constructs the storage. The last argument is the URL given by ``--database``, or empty."""
    packages: frozenset[str] = frozenset()
    """Without ``STORAGE``, importing one of these packages chooses this type."""
    words: frozenset[str] = frozenset()
    """Without ``STORAGE``, importing a name that contains one of these words chooses this type.

    The word "redis" is in ``taskiq_redis`` and ``RedisHuey``, but not in ``redistribute``.
    """


def _create_files(instruments: Instruments, resources: Resources, _database: str) -> Storage[Any]:
    return FileStorage(instruments, resources)


def _create_redis(instruments: Instruments, resources: Resources, database: str) -> Storage[Any]:
    from fencepost.storage.redis.storage import Redis

    return Redis(instruments, resources, _given_server(database, ServerKind.REDIS))


def _create_postgres(instruments: Instruments, resources: Resources, database: str) -> Storage[Any]:
    try:
        from fencepost.storage.postgres.storage import Postgres
    except ImportError as error:
        raise ConfigError(
            f"the check file uses PostgreSQL, but psycopg cannot be imported ({error});"
            " run pip install 'fencepost[postgres]'"
        ) from None
    return Postgres(instruments, resources, _given_server(database, ServerKind.POSTGRES))


def _given_server(database: str, kind: ServerKind) -> ServerURL | None:
    """Return the server that ``--database`` names, if it is of this kind."""
    if not database:
        return None
    url = parse_option("--database", database, ServerKind.POSTGRES, ServerKind.REDIS)
    return url if url.kind is kind else None


FILES = StorageType(
    prefixes=("files", "sqlite"),
    create=_create_files,
    packages=frozenset({"aiosqlite", "apsw", "sqlite3"}),
)
REDIS = StorageType(
    prefixes=("redis", "valkey"),
    create=_create_redis,
    packages=frozenset({"rq"}),
    words=frozenset({"aioredis", "aredis", "coredis", "redis", "rediscluster", "redisvl", "valkey"}),
)
POSTGRES = StorageType(
    prefixes=("postgres",),
    create=_create_postgres,
    packages=frozenset(
        {"aiopg", "asyncpg", "pg8000", "pgqueuer", "procrastinate", "psycopg", "psycopg2", "psycopg_pool"}
    ),
)

STORAGE_TYPES = (REDIS, POSTGRES, FILES)
"""If the imports of a check file match several of these, the first one is used."""
BOTH_SERVERS = [POSTGRES, REDIS]
"""What a whole worker may use together. Its reproducer takes their URLs in this order."""


def storages_named(value: object, location: str, *, allows_both: bool) -> list[StorageType]:
    """Return the types that ``STORAGE = value`` chooses, or none if the file uses that name for something else.

    ``location`` is the ``FILE:LINE`` for the error message.
    """
    if isinstance(value, str):
        if storage_type := _type_named(value):
            return [storage_type]
        raise ConfigError(f"{location}: STORAGE must be 'files', 'postgresql' or 'redis', not {value!r}")
    if not isinstance(value, tuple | list) or {_type_named(str(name)) for name in value} != set(BOTH_SERVERS):
        return []
    if not allows_both:
        raise ConfigError(f"{location}: only a whole worker can use two servers; set STORAGE to one of them")
    return BOTH_SERVERS


def _type_named(name: str) -> StorageType | None:
    return next((each for each in STORAGE_TYPES if name.lower().startswith(each.prefixes)), None)
