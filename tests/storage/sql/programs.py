"""Random programs for PostgreSQL. No result has a generated id or a time, but many depend on their order."""

import itertools
import random
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import psycopg

# Without autovacuum, the plans of the queries stay the same, and so does the order of their rows.
SCHEMA = """
CREATE TABLE item (id int PRIMARY KEY, kind int, value int) WITH (autovacuum_enabled = off);
CREATE TABLE note (id int PRIMARY KEY, value int) WITH (autovacuum_enabled = off);
CREATE TABLE tag (id serial PRIMARY KEY, code int UNIQUE, item_id int REFERENCES item ON DELETE CASCADE)
    WITH (autovacuum_enabled = off);
CREATE TABLE late_tag (note_id int REFERENCES note DEFERRABLE INITIALLY DEFERRED);
CREATE TABLE job (id serial PRIMARY KEY, queue int, value int) WITH (autovacuum_enabled = off);
CREATE TABLE other_job (id int DEFAULT nextval('job_id_seq'), value int);
CREATE TABLE sale (id serial PRIMARY KEY, total int);
CREATE TABLE line (id serial PRIMARY KEY, sale_id int REFERENCES sale, item_id int REFERENCES item);
CREATE TABLE seat (id int PRIMARY KEY, place int, taken int);
CREATE UNIQUE INDEX ON seat (place) WHERE taken = 1;
CREATE TABLE customer (id int PRIMARY KEY, value int);
CREATE TABLE invoice (
    id int PRIMARY KEY, value int, customer_id int REFERENCES customer,
    payer_id int REFERENCES customer ON DELETE SET NULL DEFERRABLE INITIALLY DEFERRED
);
CREATE TABLE event (value int, created timestamptz DEFAULT now());
CREATE TABLE mark (id int PRIMARY KEY, since timestamptz);
CREATE TABLE log (value int);
CREATE FUNCTION bump() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN UPDATE note SET value = value * 2 + NEW.value WHERE id = 1; RETURN NEW; END';
CREATE TRIGGER bump AFTER INSERT ON log FOR EACH ROW EXECUTE FUNCTION bump();
CREATE VIEW total AS SELECT sum(value) FROM note;
INSERT INTO item VALUES (1, 1, 10), (2, 1, 21), (3, 2, 30);
INSERT INTO note VALUES (1, 5), (2, 6);
INSERT INTO tag VALUES (1, 2, 2);
INSERT INTO customer VALUES (1, 0), (2, 0);
INSERT INTO invoice VALUES (1, 0, 1, 2), (2, 0, 1, NULL);
INSERT INTO mark VALUES (1, '2000-01-01'), (2, '2000-01-01');
INSERT INTO seat VALUES (1, 1, 0), (2, 1, 0), (3, 2, 1);
"""

ITEMS = (
    "SELECT value FROM item WHERE id = {key}",
    "SELECT sum(value) FROM item WHERE kind = {kind}",
    "SELECT sum(value) FROM item WHERE id IN (2, {key})",
    "SELECT sum(item.value + note.value) FROM item JOIN note ON note.id = item.id WHERE kind = {kind}",
    "UPDATE item SET value = value * 2 + {unique} WHERE id = {key}",
    "UPDATE item SET value = LAST + {unique} WHERE id = {key}",
    "UPDATE item SET kind = {kind} WHERE id = {key}",
    "UPDATE item SET kind = 2 WHERE kind = {kind}",
    "UPDATE item SET value = value + {unique} WHERE kind = {kind}",
    "UPDATE note SET value = (SELECT sum(value) FROM item WHERE kind = {kind}) WHERE id = {key}",
    "DELETE FROM item WHERE id = {key}",
    "INSERT INTO item VALUES ({key} + 2, {kind}, {unique})",
    "INSERT INTO item VALUES (4, {kind}, {unique})",
)
LOCKS = (
    "SELECT value FROM item WHERE id = {key} FOR UPDATE",
    "SELECT value FROM item WHERE id = {key} FOR UPDATE NOWAIT",
    "SELECT value FROM item WHERE id = {key} FOR SHARE",
    "SELECT value FROM item WHERE kind = {kind} FOR KEY SHARE",
    "SELECT id FROM item WHERE kind = {kind} ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED",
    "UPDATE item SET value = value * 2 + {unique} WHERE id = {key}",
    "UPDATE item SET kind = {kind} WHERE id = {key}",
    "UPDATE item SET id = 4 WHERE id = {key}",
    "SELECT value FROM item WHERE id = 4 FOR UPDATE NOWAIT",
    "SELECT 1 FROM pg_advisory_xact_lock({kind})",
    "SELECT pg_try_advisory_xact_lock({kind})::int",
    "SELECT 1 / (LAST % 2)",
    "COMMIT AND CHAIN",
)
CONSTRAINTS = (
    "INSERT INTO tag (code, item_id) VALUES ({kind}, {key})",
    "INSERT INTO tag (code, item_id) VALUES ({kind}, NULL) ON CONFLICT DO NOTHING",
    "INSERT INTO tag (code, item_id) VALUES ({kind}, {key}) ON CONFLICT (code) DO UPDATE SET item_id = {key}",
    "UPDATE tag SET code = {kind} WHERE item_id = {key}",
    "SELECT count(*) FROM tag WHERE item_id = {key}",
    "DELETE FROM item WHERE id = {key}",
    "INSERT INTO late_tag VALUES ({key})",
    "DELETE FROM note WHERE id = {key}",
    "UPDATE seat SET taken = 1 WHERE id = {key}",
    "UPDATE seat SET place = {kind}, taken = 1 WHERE id = {key}",
)
KEYS = (
    *("INSERT INTO tag (code, item_id) VALUES ({kind}, NULL)", "INSERT INTO tag (code, item_id) VALUES (2, NULL)") * 2,
    "INSERT INTO seat VALUES ({unique} + 3, {kind}, 1)",
    "UPDATE tag SET item_id = NULL WHERE id = 1",
    "UPDATE tag SET code = {key} WHERE id = 1",
    "UPDATE seat SET taken = 1 - taken WHERE id = {key}",
    "SELECT count(*) FROM tag WHERE code = {kind}",
    "SELECT code FROM tag WHERE code = {kind} FOR UPDATE",
    "DELETE FROM tag WHERE id = 1",
    "DELETE FROM item WHERE id = 2",
)
OPAQUE = (
    "SELECT value FROM note WHERE id = {key}",
    "UPDATE note SET value = LAST + {unique} WHERE id = {key}",
    "INSERT INTO note VALUES ({key}, {unique}) ON CONFLICT (id) DO UPDATE SET value = note.value * 2 + {unique}",
    "INSERT INTO log VALUES ({unique})",
    "SELECT * FROM total",
    "LOCK note NOWAIT",
    "CREATE INDEX IF NOT EXISTS note_pkey ON note (id)",
)
ORDER = (
    *("INSERT INTO job (queue, value) VALUES ({kind}, {unique}) RETURNING id",) * 6,
    "INSERT INTO other_job (value) VALUES ({unique}) RETURNING id",
    "UPDATE job SET value = value + 100 WHERE id = OWN",
    "UPDATE job SET queue = {kind} WHERE id = OWN",
    "SELECT value FROM job WHERE queue = {kind}",
    "SELECT value FROM job WHERE queue = {kind} ORDER BY id LIMIT 1",
    "SELECT value FROM job LIMIT 1",
    "SELECT value FROM job ORDER BY id",
    "SELECT value FROM job WHERE id = (SELECT max(id) FROM job)",
    "SELECT string_agg(value::text, ',') FROM job",
    "SELECT count(*) FROM job WHERE id < OWN",
    "SELECT value FROM (SELECT id, value FROM job UNION ALL SELECT * FROM other_job) AS jobs ORDER BY id",
    "SELECT nextval('job_id_seq') % 10",
    "DELETE FROM job WHERE id = (SELECT id FROM job ORDER BY id LIMIT 1) RETURNING value",
)
PLACEMENT = (
    *("UPDATE item SET value = {unique} WHERE id = {key}",) * 3,
    "SELECT id FROM item WHERE kind = {kind}",
    "SELECT id FROM item LIMIT 1",
    "SELECT array_agg(id)::text FROM item",
    "UPDATE item SET value = value + 1 RETURNING id",
)
FOREIGN_KEYS = (
    *("UPDATE invoice SET value = value + {unique} WHERE id = {kind}",) * 2,
    *("UPDATE invoice SET value = value + {unique} WHERE id = 1",) * 4,
    "UPDATE invoice SET payer_id = {kind} WHERE id = 1",
    "INSERT INTO invoice VALUES ({key}, 0, 2) ON CONFLICT (id) DO UPDATE SET value = {unique}",
    *("SELECT value FROM customer WHERE id = {kind} FOR UPDATE NOWAIT",) * 2,
    "SELECT value FROM customer WHERE id = {kind} FOR UPDATE",
    "SELECT count(*) FROM (SELECT FROM customer FOR UPDATE SKIP LOCKED) AS free",
    "UPDATE customer SET value = {unique} WHERE id = {kind}",
    "DELETE FROM customer WHERE id = 2",
)
CLOCK = (
    *("INSERT INTO event VALUES ({unique})",) * 3,
    "INSERT INTO event VALUES ({unique}, clock_timestamp())",
    *("UPDATE mark SET since = now() WHERE id = {kind}",) * 2,
    "UPDATE mark SET since = statement_timestamp() WHERE id = {kind}",
    *("SELECT count(*) FROM event, mark WHERE id = {kind} AND created > since",) * 2,
    "SELECT count(*) FROM event WHERE created < CURRENT_TIMESTAMP",
    "SELECT count(*) FROM mark WHERE since < (SELECT since FROM mark WHERE id = {kind})",
    "SELECT value FROM event ORDER BY created, value",
    "COMMIT AND CHAIN",
)
TOPICS = (
    ITEMS,
    ITEMS,
    LOCKS,
    LOCKS,
    CONSTRAINTS,
    KEYS,
    OPAQUE,
    ORDER,
    ORDER,
    PLACEMENT,
    FOREIGN_KEYS,
    CLOCK,
    ITEMS + LOCKS + CONSTRAINTS + OPAQUE,
)
LEVELS = (None, None, "read committed", "read committed", "read committed", "repeatable read", "serializable")
LENGTHS = ((2, 2), (2, 2), (3, 2), (3, 2), (3, 3), (1, 1, 1), (2, 1, 1))


@dataclass(frozen=True)
class Program:
    """In a statement, LAST is the latest number that was read, and OWN is the latest id that was returned.

    A statement that begins with a question mark is skipped if LAST is odd.
    """

    statements: tuple[str, ...]
    level: str | None = "read committed"
    """None for autocommit."""
    ending: str = "COMMIT"
    uses_savepoints: bool = False

    def run(self, connection: psycopg.Connection[Any]) -> tuple[object, ...]:
        client = _Client(connection)
        if self.level:
            client.execute(f"BEGIN ISOLATION LEVEL {self.level}")
        for statement in self.statements:
            if statement.startswith("?") and client.last % 2:
                continue
            if self.level and self.uses_savepoints:
                connection.execute("SAVEPOINT attempt")
            if client.execute(statement.removeprefix("?")) or not self.level:
                continue
            if not self.uses_savepoints or not client.execute("ROLLBACK TO attempt"):
                break
        if self.level:
            client.execute(self.ending)
        return tuple(client.results)


class _Client:
    def __init__(self, connection: psycopg.Connection[Any]) -> None:
        self._connection = connection
        self._own_id = 0
        self.last = 0
        self.results: list[object] = []

    def execute(self, statement: str) -> bool:
        """Record the result of a statement, and return whether it has succeeded."""
        sql = statement.replace("LAST", str(self.last)).replace("OWN", str(self._own_id))
        try:
            cursor = self._connection.execute(sql.encode())
        except psycopg.DatabaseError as error:
            self.results.append(type(error).__name__)
            return False
        rows = tuple(cursor.fetchall()) if cursor.description else ()
        if sql.startswith("INSERT") and rows:
            ((self._own_id,),) = rows
            return True
        self.results.append((cursor.statusmessage, rows))
        if rows and isinstance(rows[0][0], int):
            self.last = rows[0][0]
        return True


def random_programs(
    seed: int, lengths: Sequence[tuple[int, ...]] = LENGTHS, topics: Sequence[Sequence[str]] = TOPICS
) -> list[Program]:
    """Return two or three programs on one topic, so that they are likely to collide."""
    generator = random.Random(seed)
    topic = generator.choice(topics)
    unique = itertools.count(1)

    def statement() -> str:
        key = generator.choice((1, 1, 1, 2, 2, 3))
        sql = generator.choice(topic).format(key=key, kind=generator.choice((1, 1, 2)), unique=next(unique))
        return f"?{sql}" if generator.random() < 0.15 else sql

    return [
        Program(
            tuple(statement() for _ in range(length)),
            level=generator.choice(LEVELS),
            ending="COMMIT" if generator.random() < 0.9 else "ROLLBACK",
            uses_savepoints=generator.random() < 0.2,
        )
        for length in generator.choice(lengths)
    ]
