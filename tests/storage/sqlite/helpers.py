"""Runs functions as actors on an SQLite database, directly on the scheduler."""

import sqlite3
from contextlib import ExitStack, closing, contextmanager

from fencepost.races.sqlite import sqlite_database
from fencepost.schedules.independence import Independence
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.search import Search
from fencepost.schedules.strategies import replay
from fencepost.schedules.threads import ThreadHost

MODES = ("DELETE", "WAL")
SCHEMA = """
    CREATE TABLE item (id INTEGER PRIMARY KEY, val INT);
    INSERT INTO item VALUES (1, 10), (2, 20), (3, 30);
"""


class Bench:
    def __init__(self, path, database, stack):
        self.path = path
        self.database = database
        self.seed = None
        self._stack = stack

    def connect(self, **options):
        connection = sqlite3.connect(self.path, **{"isolation_level": None} | options)
        self._stack.callback(connection.close)
        connection.execute("PRAGMA synchronous = OFF")
        return connection

    @contextmanager
    def running(self, *functions):
        """Yield a ``Run`` of these functions."""
        with self.database.seed() as self.seed, ExitStack() as stack:
            hosts = [stack.enter_context(closing(ThreadHost(function))) for function in functions]

            def run(choose):
                self.seed.restore(())
                return Scheduler([self.seed.backend]).run(hosts, choose)

            yield run

    def replay(self, schedule, *functions):
        """Run a schedule such as ``"ABA"``. Keep the values of the table in ``values``."""
        with self.running(*functions) as run:
            execution = run(replay(tuple(ord(letter) - ord("A") for letter in schedule)))
            self.values = [int(value) for _, value in self.seed.read(["item"])["item"]]
        return execution

    def explore(self, *functions):
        """Return the results of each schedule that the search considers distinct."""
        with self.running(*functions) as run:
            search = Search(run, Independence(), budget=1000)
            found = [results(execution) for execution in search]
        assert search.coverage.complete
        return found


@contextmanager
def bench_on(path, mode, schema=SCHEMA):
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript(f"PRAGMA synchronous = OFF; PRAGMA journal_mode = {mode}; {schema}")
    with sqlite_database(path) as database, ExitStack() as stack:
        yield Bench(path, database, stack)


def results(execution):
    """Return the value of each actor, or the name of its error."""
    outcomes = [execution.outcomes[number] for number in sorted(execution.outcomes)]
    return tuple(error_name(outcome.error) if outcome.error else outcome.value for outcome in outcomes)


def error_name(error):
    return getattr(error, "sqlite_errorname", None) or repr(error)


def timeline(execution):
    """Return the steps as text, such as ``B COMMIT (waits)``."""
    return [
        f"{'ABC'[action.actor]} {action.request.text}{' (waits)' if action.wait else ''}"
        for action in execution.actions
        if action.request
    ]


def script(connection, *statements):
    """Return an actor that executes statements, and returns the first value that they yield."""

    def actor():
        values = [row[0] for sql in statements for row in connection.execute(sql).fetchall()]
        return values[0] if values else None

    return actor
