"""The database that ``--examples`` selects. Hypothesis saves failing programs there, and tries them first next time."""

import os
from collections.abc import Iterable

from hypothesis.database import DirectoryBasedExampleDatabase, ExampleDatabase

from fencepost.findings.report_files import uploadable_name
from fencepost.storage.guard.addresses import ServerKind, parse_option
from fencepost.storage.guard.rules import guard


def example_database(location: str, target_name: str) -> ExampleDatabase | None:
    """Return the database in this directory, or on the Redis server with this URL. None if no location is given."""
    if not location:
        return None
    if "://" not in location:
        return DirectoryBasedExampleDatabase(os.path.join(location, uploadable_name(target_name)))
    url = parse_option("--examples", location, ServerKind.REDIS)

    from hypothesis.extra.redis import RedisExampleDatabase  # noqa: PLC0415 - needs the package redis
    from redis import Redis  # noqa: PLC0415 - an optional dependency

    return _Trusted(RedisExampleDatabase(Redis.from_url(url.text), key_prefix=f"fencepost-{target_name}:".encode()))


class _Trusted(ExampleDatabase):
    """Lets Hypothesis connect to its Redis server, which the guard keeps closed to the code under test."""

    def __init__(self, database: ExampleDatabase) -> None:
        super().__init__()
        self._database = database

    def fetch(self, key: bytes) -> Iterable[bytes]:
        with guard.trusted():
            return list(self._database.fetch(key))

    def save(self, key: bytes, value: bytes) -> None:
        with guard.trusted():
            self._database.save(key, value)

    def delete(self, key: bytes, value: bytes) -> None:
        with guard.trusted():
            self._database.delete(key, value)
