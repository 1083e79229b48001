"""Groups the messages of a client into requests, each of which concerns at most one statement."""

from collections import deque
from dataclasses import dataclass, field

from fencepost.postgres_proxy.wire import (
    FieldReader,
    FromClient,
    FromServer,
    ProtocolViolation,
    WireMessage,
    parse_column_types,
)

READY_REQUESTS = (FromClient.QUERY, FromClient.FUNCTION_CALL, FromClient.SYNC)
"""The server responds to these with ReadyForQuery."""
REMEMBERED_DESCRIPTIONS = 8
COPY_MESSAGES = (FromClient.COPY_DATA, FromClient.COPY_DONE, FromClient.COPY_FAIL)


@dataclass
class PreparedStatement:
    sql: str
    parameter_types: list[int] = field(default_factory=list)
    column_types: list[int] = field(default_factory=list)


@dataclass
class BoundPortal:
    """A statement with the values of its parameters."""

    statement: PreparedStatement
    parameter_formats: list[int] = field(default_factory=list)
    parameters: list[bytes | None] = field(default_factory=list)
    column_formats: list[int] = field(default_factory=list)


@dataclass
class SessionNames:
    """What the server knows by name in one session. The empty name is valid, too."""

    statements: dict[bytes, PreparedStatement] = field(default_factory=dict)
    portals: dict[bytes, BoundPortal] = field(default_factory=dict)
    described: deque[PreparedStatement] = field(default_factory=lambda: deque(maxlen=REMEMBERED_DESCRIPTIONS))
    """The statements whose types the client has asked for most recently, the latest first."""


class WireRequest:
    """Messages that are sent to the server together. ``statement`` is None if they concern none, as a lone Sync."""

    def __init__(self, names: SessionNames, encoding: str) -> None:
        self.messages: list[WireMessage] = []
        self.statement: PreparedStatement | None = None
        self.portal: BoundPortal | None = None
        self.executes = False
        self._names = names
        self._encoding = encoding
        self._statement_name: bytes | None = None
        self._portal_name: bytes | None = None

    @property
    def is_complete(self) -> bool:
        """Whether no further message can belong to this request."""
        return bool(self.messages) and self.messages[-1].kind in (*READY_REQUESTS, *COPY_MESSAGES)

    def accepts(self, message: WireMessage) -> bool:
        """Return whether the message belongs to this request. In a pipeline, it may begin the next one."""
        if not self.messages or message.kind in (FromClient.SYNC, FromClient.FLUSH):
            return True
        if self.executes or message.kind in (*READY_REQUESTS, FromClient.TERMINATE):
            return False
        return self.statement is None or self._concerns_same_statement(message)

    def add(self, message: WireMessage) -> None:
        """Append a message. Raise ``ProtocolViolation`` if it is malformed."""
        self.messages.append(message)
        reader = FieldReader(message.body)
        match message.kind:
            case FromClient.QUERY:
                self.statement = PreparedStatement(self._decode(reader.string()))
                self.executes = True
            case FromClient.FUNCTION_CALL:  # psycopg2 uses this for large objects
                self.statement = PreparedStatement(f"SELECT function_with_oid_{reader.integer(4)}()")
                self.executes = True
            case FromClient.PARSE:
                self._parse(reader)
            case FromClient.BIND:
                self._bind(reader)
            case FromClient.DESCRIBE:
                self._describe(reader)
            case FromClient.EXECUTE:
                self._execute(reader)
            case FromClient.CLOSE:
                names = self._names.statements if reader.take(1) == b"S" else self._names.portals
                names.pop(reader.string(), None)
            case FromClient.PASSWORD:
                raise ProtocolViolation("unexpected password message")

    def learn_from(self, response: WireMessage) -> None:
        """Record what a message from the server says about the statement. A name exists only once it is confirmed."""
        if self.statement is None:
            return
        match response.kind:
            case FromServer.PARSE_COMPLETE if self._statement_name is not None:
                self._names.statements[self._statement_name] = self.statement
            case FromServer.BIND_COMPLETE if self._portal_name is not None and self.portal is not None:
                self._names.portals[self._portal_name] = self.portal
            case FromServer.PARAMETER_DESCRIPTION:
                self.statement.parameter_types = FieldReader(response.body).integers(4)
                self._names.described.appendleft(self.statement)
            case FromServer.ROW_DESCRIPTION:
                self.statement.column_types = parse_column_types(response.body)

    def _concerns_same_statement(self, message: WireMessage) -> bool:
        reader = FieldReader(message.body)
        match message.kind:
            case FromClient.BIND:
                reader.string()  # the new portal
                return self.portal is None and reader.string() == self._statement_name
            case FromClient.DESCRIBE:
                name = self._statement_name if reader.take(1) == b"S" else self._portal_name
                return reader.string() == name
            case FromClient.EXECUTE:
                return reader.string() == self._portal_name
        return False

    def _parse(self, reader: FieldReader) -> None:
        self._statement_name = reader.string()
        self.statement = PreparedStatement(self._decode(reader.string()), reader.integers(4))
        if not self.statement.parameter_types:
            # Without its cache, asyncpg parses a statement twice, and asks for the types only the first time.
            same = (described for described in self._names.described if described.sql == self.statement.sql)
            self.statement = next(same, self.statement)

    def _bind(self, reader: FieldReader) -> None:
        self._portal_name = reader.string()
        self._statement_name = reader.string()
        statement = self.statement or self._names.statements.get(self._statement_name)
        # An unknown name was defined in SQL, with PREPARE.
        self.statement = statement or PreparedStatement(f'EXECUTE "{self._decode(self._statement_name)}"')
        self.portal = BoundPortal(self.statement, reader.integers(2), reader.values(), reader.integers(2))

    def _describe(self, reader: FieldReader) -> None:
        if self.statement is None and reader.take(1) == b"S":
            self._statement_name = reader.string()
            self.statement = self._names.statements.get(self._statement_name)

    def _execute(self, reader: FieldReader) -> None:
        name = reader.string()
        portal = self.portal or self._names.portals.get(name)
        # An unknown name was defined in SQL, with DECLARE.
        self.portal = portal or BoundPortal(PreparedStatement(f'FETCH "{self._decode(name)}"'))
        self.statement = self.portal.statement
        self.executes = True

    def _decode(self, text: bytes) -> str:
        return text.decode(self._encoding, "replace")
