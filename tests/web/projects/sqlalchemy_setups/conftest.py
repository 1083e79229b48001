import os

import pytest
from models import Account, Base
from sqlalchemy import Engine, create_engine, event, insert


@event.listens_for(Engine, "connect")
def set_pragma(connection, _record):
    if "POSTGRES_URL" not in os.environ:
        connection.cursor().execute("PRAGMA synchronous = OFF")


@pytest.fixture
def url(tmp_path):
    return os.environ.get("POSTGRES_URL", f"sqlite:///{tmp_path}/test.db")


@pytest.fixture
def engine(url):
    engine = create_engine(url)
    Base.metadata.create_all(engine)
    with engine.begin() as connection:
        connection.execute(insert(Account).values(id=1, balance=100))
    yield engine
    Base.metadata.drop_all(engine)
    engine.dispose()


@pytest.fixture
def connection(engine):
    with engine.connect() as connection:
        connection.begin()
        connection.begin_nested()
        yield connection


@pytest.fixture
def anyio_backend():
    return "asyncio"
