"""A reproducer tool for code on SQLite whose ``open`` recovers unfinished jobs."""

import _sqlite3  # other tools patch `sqlite3`, to count the statements of the code under test
import contextlib
from collections.abc import Iterator


@contextlib.contextmanager
def as_if_already_open(path: str) -> Iterator[None]:
    """Undo what the block changes in this database. A handle that it opens stands for one that was open all along."""
    with contextlib.closing(_sqlite3.connect(":memory:")) as copy:
        with contextlib.closing(_sqlite3.connect(path)) as database:
            database.backup(copy)
        yield
        replace_database(path, copy)


def replace_database(path: str, source: _sqlite3.Connection) -> None:
    """Overwrite a database that has idle connections. Leave it alone if one of them holds a lock."""

    def stop_if_locked(status: int, *_: int) -> None:
        if status == _sqlite3.SQLITE_BUSY:  # `backup` would try again forever
            raise BlockingIOError

    with contextlib.closing(_sqlite3.connect(path, timeout=0)) as database, contextlib.suppress(BlockingIOError):
        source.backup(database, progress=stop_if_locked)
