"""The reproducer tool that lets SQLAlchemy get to know the server, as it had done in the check."""

import asyncio
import gc
import importlib
from typing import Any
from urllib.parse import urlsplit


def warm_up_engines(address: str) -> None:
    """Connect each engine for this database once. Its first connection sends statements that no later one does."""
    sqlalchemy = importlib.import_module("sqlalchemy")
    database = urlsplit(address).path.lstrip("/")
    for value in gc.get_objects():
        if not issubclass(type(value), sqlalchemy.engine.Engine) or value.url.database != database:
            continue
        if value.dialect.is_async:
            asyncio.run(sqlalchemy.util.greenlet_spawn(connect_once, value))
        else:
            connect_once(value)


def connect_once(engine: Any) -> None:
    engine.connect().close()
    engine.dispose()
