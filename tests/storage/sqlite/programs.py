"""Random programs for SQLite, for the comparison of the reduction with brute force.

For a longer campaign than the tests run::

    python -m tests.storage.sqlite.programs FIRST_SEED COUNT
"""

import contextlib
import itertools
import random
import sqlite3
import sys
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from unittest import mock

from tests.storage.sql.comparison import Laboratory, compare
from tests.storage.sqlite.helpers import MODES, bench_on

SCHEMA = """
CREATE TABLE item (id INT PRIMARY KEY, kind INT, value INT) WITHOUT ROWID;
CREATE TABLE note (id INT PRIMARY KEY, value INT);
CREATE TABLE tag (id INTEGER PRIMARY KEY, code INT UNIQUE, item_id INT REFERENCES item ON DELETE CASCADE);
CREATE TABLE job (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, value INT);
CREATE TABLE log (value INT);
CREATE TRIGGER bump AFTER INSERT ON log BEGIN UPDATE note SET value = value * 2 + NEW.value WHERE id = 1; END;
CREATE VIEW total AS SELECT sum(value) FROM note;
INSERT INTO item VALUES (1, 1, 10), (2, 1, 21), (3, 2, 30);
INSERT INTO note VALUES (1, 5), (2, 6);
INSERT INTO job VALUES (1, 'a', 1);
"""

ITEMS = (
    "SELECT value FROM item WHERE id = {key}",
    "SELECT value FROM item WHERE id = {key}",
    "SELECT sum(value) FROM item WHERE kind = {kind}",
    "UPDATE item SET value = value * 2 + {unique} WHERE id = {key}",
    "UPDATE item SET value = LAST + {unique} WHERE id = '{key}'",
    "UPDATE item SET kind = {kind} WHERE id = {key}",
    "UPDATE note SET value = (SELECT sum(value) FROM item WHERE kind = {kind}) WHERE id = {key}",
    "DELETE FROM item WHERE id = {key}",
    "INSERT INTO item VALUES (4, {kind}, {unique})",
)
CONSTRAINTS = (
    "INSERT INTO tag (code, item_id) VALUES ({kind}, {key})",
    "INSERT OR REPLACE INTO tag (code, item_id) VALUES ({kind}, {key})",
    "INSERT OR ROLLBACK INTO tag (code, item_id) VALUES ({kind}, NULL)",
    "INSERT OR FAIL INTO note VALUES ({key} + 2, {unique}), ({key}, 0)",
    "SELECT count(*) FROM note",
    "SELECT count(*) FROM tag WHERE item_id = {key}",
    "DELETE FROM item WHERE id = {key}",
)
ROWIDS = (
    "INSERT INTO job (name, value) VALUES ('a', {unique})",
    "INSERT INTO job (name, value) VALUES ('b', {unique}) RETURNING id",
    "SELECT value FROM job WHERE id = {key}",
    "SELECT value FROM job WHERE name = 'A'",
    "SELECT value FROM note WHERE rowid = {key}",
    "UPDATE note SET value = {unique} WHERE id = {key}",
    "DELETE FROM job WHERE value = 1",
    "INSERT INTO note VALUES ({unique} + 2, 0)",
)
CURSORS = (
    "OPEN SELECT value FROM item",
    "OPEN SELECT value FROM item WHERE id = {key}",
    "OPEN UPDATE note SET value = value * 2 + {unique} RETURNING value",
    "FETCH",
    "SELECT value FROM note WHERE id = {key}",
    "UPDATE note SET value = LAST + {unique} WHERE id = {key}",
    "UPDATE item SET value = LAST + {unique} WHERE id = {key}",
)
OPAQUE = (
    "SELECT value FROM note WHERE id = 1",
    "SELECT * FROM total",
    "INSERT INTO log VALUES ({unique})",
    "UPDATE note SET value = LAST + {unique} WHERE id = {key}",
    "PRAGMA user_version",
    "PRAGMA user_version = {unique}",
    "CREATE TABLE IF NOT EXISTS note (id)",
    "CREATE TABLE extra (id)",
    "SELECT count(*) FROM extra",
)
CONDITIONAL = (
    "CREATE TABLE IF NOT EXISTS note (id)",
    "CREATE TABLE IF NOT EXISTS extra AS SELECT {unique}",
    "DROP TABLE IF EXISTS extra",
    "CREATE TABLE extra (id)",
    "ALTER TABLE extra ADD more",
    "SELECT * FROM extra",
    "UPDATE note SET value = LAST + {unique} WHERE id = 1",
)
SLOT = "CREATE TABLE IF NOT EXISTS slot (value INT); DELETE FROM slot; INSERT INTO slot VALUES (1);"
ATTACHED = (
    "SELECT value FROM slot",
    "UPDATE slot SET value = value * 2 + {unique}",
    "SELECT value FROM note WHERE id = 1",
    "UPDATE note SET value = LAST + {unique} WHERE id = 1",
)
TOPICS = (ITEMS, ITEMS, CONSTRAINTS, ROWIDS, CURSORS, CURSORS, OPAQUE, ITEMS + CURSORS + ROWIDS)
BEGINNINGS = (None, None, None, "BEGIN", "BEGIN", "BEGIN IMMEDIATE", "BEGIN EXCLUSIVE", "SAVEPOINT outermost")
LENGTHS = ((2, 2), (2, 2), (3, 2), (3, 2), (3, 3), (1, 1, 1), (2, 1, 1))


@dataclass(frozen=True)
class Program:
    """In a statement, LAST is the latest number that was read. OPEN reads only one row, and FETCH reads the others."""

    statements: tuple[str, ...]
    has_timeout: bool = True

    def run(self, connection: sqlite3.Connection) -> tuple[object, ...]:
        connection.execute(f"PRAGMA busy_timeout = {1000 * self.has_timeout}")
        results: list[object] = []
        last = 0
        with contextlib.closing(connection.cursor()) as unfinished:
            for statement in self.statements:
                try:
                    rows = _execute(connection, unfinished, statement.replace("LAST", str(last)))
                except sqlite3.Error as error:
                    results.append(error.sqlite_errorname)
                    continue
                results.append(tuple(rows))
                last = (rows[0][0] or 0) if rows else last
        connection.rollback()
        return tuple(results)


def _execute(connection: sqlite3.Connection, unfinished: sqlite3.Cursor, sql: str) -> list[tuple[int]]:
    if sql == "FETCH":
        return unfinished.fetchall()
    if sql.startswith("OPEN"):
        return unfinished.execute(sql.removeprefix("OPEN")).fetchmany(1)
    cursor = connection.execute(sql)
    if sql.startswith(("INSERT INTO job", "INSERT INTO note", "INSERT INTO tag")):
        return [*cursor, (cursor.lastrowid,)]
    return cursor.fetchall()


def random_programs(seed: int, topics: Sequence[Sequence[str]] = TOPICS) -> list[Program]:
    """Return two or three programs on one topic, so that they are likely to collide."""
    generator = random.Random(seed)
    topic = generator.choice(topics)
    unique = itertools.count(1)

    def statement() -> str:
        key = generator.choice((1, 1, 1, 2, 2, 3))
        return generator.choice(topic).format(key=key, kind=generator.choice((1, 1, 2)), unique=next(unique))

    def program(length: int) -> Program:
        statements = [statement() for _ in range(length)]
        if beginning := generator.choice(BEGINNINGS):
            commit = "RELEASE outermost" if beginning.startswith("SAVEPOINT") else "COMMIT"
            statements = [beginning, *statements, commit if generator.random() < 0.9 else "ROLLBACK"]
        return Program(tuple(statements), has_timeout=generator.random() < 0.75)

    return [program(length) for length in generator.choice(LENGTHS)]


@contextlib.contextmanager
def laboratory(mode: str, *, by_rows: bool = True) -> Iterator[Laboratory]:
    """Without ``by_rows``, the backend knows no catalog, as under ``interleave``."""
    with tempfile.TemporaryDirectory() as directory, bench_on(Path(directory, "lab.db"), mode, SCHEMA) as bench:
        connections = [bench.connect() for _ in range(3)]
        for connection in connections:
            connection.execute("PRAGMA foreign_keys = ON")
        with bench.database.seed() as seed:
            if not by_rows:
                seed.backend.analyzed = None
            yield Laboratory(seed, connections)


@contextlib.contextmanager
def laboratory_with_attached(mode: str) -> Iterator[Laboratory]:
    """All connections but the last have attached a second file, and the last has that as its main database."""
    with laboratory(mode) as lab:
        *_, (_, _, path) = lab.connections[0].execute("PRAGMA database_list")
        other = sqlite3.connect(f"{path}2", isolation_level=None)
        with contextlib.closing(other), mock.patch.object(lab.seed, "restore", wraps=lab.seed.restore) as restore:
            other.executescript(f"PRAGMA synchronous = OFF; PRAGMA journal_mode = {mode}; {SLOT}")
            restore.side_effect = lambda _: other.executescript(SLOT) and mock.DEFAULT
            for connection in lab.connections:
                connection.executescript(f"ATTACH '{path}2' AS other; PRAGMA other.synchronous = OFF")
            yield Laboratory(lab.seed, [*lab.connections[:2], other])


def main(first_seed: int, count: int) -> int:
    differences = 0
    seeds = range(first_seed, first_seed + count)
    for mode in MODES:
        with laboratory(mode) as lab:
            differences += compare(lab, random_programs, seeds)
        with laboratory(mode, by_rows=False) as lab:
            differences += compare(lab, partial(random_programs, topics=[CONDITIONAL]), seeds[::5])
        with laboratory_with_attached(mode) as lab:
            differences += compare(lab, partial(random_programs, topics=[ATTACHED]), seeds[::5])
    return differences


if __name__ == "__main__":
    sys.exit(bool(main(*map(int, sys.argv[1:]))))
