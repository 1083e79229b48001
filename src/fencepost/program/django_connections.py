"""The reproducer tool that gives a client its own Django connections, as it would have in a process of its own."""

import contextlib
import importlib
from collections.abc import Iterator
from typing import Any

DJANGO_CONNECTIONS: dict[tuple[str, str], Any] = {}
"""By client and database alias."""


@contextlib.contextmanager
def django_connection_of(client: str) -> Iterator[None]:
    """Make Django use the connections of this client within the context, instead of those of the thread."""
    connections = importlib.import_module("django.db").connections
    usual = {alias: connections[alias] for alias in connections}
    for alias in usual:
        if (client, alias) not in DJANGO_CONNECTIONS:
            DJANGO_CONNECTIONS[client, alias] = connections.create_connection(alias)
        connections[alias] = DJANGO_CONNECTIONS[client, alias]
    try:
        yield
    finally:
        for alias, connection in usual.items():
            connections[alias] = connection
