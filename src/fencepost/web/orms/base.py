"""The interface between the adapter for an ORM and the rest of the plugin."""

from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol

from fencepost.web.records import OrmName, Snapshot


@dataclass(frozen=True, kw_only=True)
class Statement:
    """A statement that the ORM is about to execute for a test."""

    sql: str
    orm: OrmName
    database: Hashable
    """Tells the databases of one ORM apart."""
    vendor: str
    """Such as ``sqlite`` or ``postgresql``."""
    connection: Any
    """The DB-API connection. What is executed on it directly is hidden from the ORM."""


Trace = Callable[[Statement], None]


@dataclass(frozen=True, kw_only=True)
class Address:
    """Where a replay reaches the copy."""

    host: str
    """The directory of a Unix socket."""
    port: int
    user: str
    password: str = field(repr=False)
    database: str

    @property
    def socket_path(self) -> str:
        return f"{self.host}/.s.PGSQL.{self.port}"


class Redirection(Protocol):
    """An ORM that was pointed at the copy, in a fork of the test process.

    The connections of the test must be neither used nor closed there, since the test still needs them.
    """

    def create_tables(self, snapshot: Snapshot) -> list[str]:
        """Create the tables of the snapshot in an empty database. Return the caveats for the summary."""

    def begin_request(self) -> None: ...

    def end_request(self, *, has_succeeded: bool) -> None: ...


Redirect = Callable[[Address, Mapping[str, object], Callable[[], None]], Redirection]
"""Takes the address of the copy, the production settings, and a function to call before each statement."""
