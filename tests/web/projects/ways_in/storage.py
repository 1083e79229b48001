"""The database of a case, whose ``app.py`` has a function ``act`` and may have a ``SCHEMA``."""

import contextlib
import tempfile

import app
from sqlalchemy import NullPool, create_engine, text

import fencepost

IS_POSTGRES = getattr(app, "STORAGE", "") == "postgresql"


def connect(address):
    url = address if IS_POSTGRES else f"sqlite:///{address}"
    return create_engine(url, poolclass=NullPool, isolation_level="AUTOCOMMIT")


def execute(engine, statement, **values):
    with engine.connect() as connection:
        result = connection.execute(text(statement), values)
        return result.all() if result.returns_rows else []


def seed(engine):
    with engine.connect() as connection:
        connection.exec_driver_sql("CREATE TABLE counter (id int PRIMARY KEY, n int, passphrase text)")
        connection.exec_driver_sql("INSERT INTO counter VALUES (1, 0, '')")
        for statement in getattr(app, "SCHEMA", ()):
            connection.exec_driver_sql(statement)


@contextlib.contextmanager
def seeded_engine():
    with contextlib.ExitStack() as stack:
        if IS_POSTGRES:
            address = stack.enter_context(fencepost.postgres())
        else:
            address = f"{stack.enter_context(tempfile.TemporaryDirectory())}/app.db"
            stack.enter_context(fencepost.sqlite(address))
        engine = connect(address)
        seed(engine)
        yield engine
