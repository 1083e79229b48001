"""One request to PostgreSQL and its response, as the observer of a proxy sees and controls them."""

import functools
from dataclasses import dataclass

from fencepost.drivers.errors import DEADLOCK_DETECTED
from fencepost.postgres_proxy.channel import receive_from_any, wait_until_readable
from fencepost.postgres_proxy.literals import value_as_text, wire_values, with_literals
from fencepost.postgres_proxy.requests import COPY_MESSAGES, READY_REQUESTS, WireRequest
from fencepost.postgres_proxy.session import BEGIN_TAGS, ProxySession, TransactionStatus
from fencepost.postgres_proxy.wire import (
    FLUSH_MESSAGE,
    HEADER_BYTES,
    SYNC_MESSAGE,
    FieldReader,
    FromClient,
    FromServer,
    RowBatch,
    WireMessage,
    error_message,
    parse_error,
)

MAX_HELD_BYTES = 2**23
"""The start of a longer response is passed on early, so that memory stays bounded. Its end is always held back."""
HELD_MESSAGE_OVERHEAD = 100  # roughly what Python needs for a message, apart from its body
MAX_SUMMARY_BYTES = 1000
QUERY_CANCELED = "57014"
CONNECTION_FAILURE = "08006"
COMPLETED_REQUESTS = (FromClient.PARSE, FromClient.BIND, FromClient.DESCRIBE, FromClient.EXECUTE, FromClient.CLOSE)
COMPLETIONS = (
    FromServer.PARSE_COMPLETE,
    FromServer.BIND_COMPLETE,
    FromServer.ROW_DESCRIPTION,
    FromServer.NO_DATA,
    FromServer.COMMAND_COMPLETE,
    FromServer.EMPTY_QUERY,
    FromServer.PORTAL_SUSPENDED,
    FromServer.CLOSE_COMPLETE,
)
"""Exactly one of these ends the response to each of ``COMPLETED_REQUESTS``, unless there is an error."""


@dataclass(frozen=True)
class StatementResult:
    in_transaction: bool
    """Whether a transaction is open afterwards, even a failed or an implicit one."""
    error: str | None = None
    sqlstate: str | None = None
    tag: str = ""
    """The last command tag, such as "UPDATE 1". It is "ROLLBACK" for the COMMIT of a failed transaction."""
    summary: str = ""
    """The values of a single row, or else the number of rows. It is empty if the statement has neither."""


class Exchange:
    """A request that concerns one statement. A simple query is one exchange, even if it has several statements.

    A driver may prepare a statement in one or more exchanges, and execute it in another. Preparing already takes
    locks. To see each statement once, look either at the exchanges with ``is_first``, or at those with ``executes``.
    """

    def __init__(
        self, session: ProxySession, request: WireRequest, *, is_first: bool = True, is_automatic_commit: bool = False
    ) -> None:
        self.session = session
        self.sql = request.statement.sql if request.statement else ""
        """The statement as it was sent, with placeholders such as ``$1``."""
        self.executes = request.executes
        self.is_first = is_first
        self.is_automatic_commit = is_automatic_commit
        """Whether this COMMIT ends a transaction that the client has not begun: a pipeline, or see ``hold_commit``."""
        self.has_successor = request.messages[-1].kind == FromClient.EXECUTE
        """Whether the client has sent its next request without waiting for this one, as in ``executemany``."""
        self.needs_commit = False
        """Whether the proxy has begun a transaction for this statement, which it has yet to end."""

        self._request = request
        self._is_sent = False
        self._result: StatementResult | None = None
        self._completions_due: int | None = None  # None while the response ends with ReadyForQuery
        self._copy_ends_with: tuple[bytes, ...] = ()  # not empty while the client sends the data of a COPY
        self._cancellation_error: WireMessage | None = None
        self._held_bytes = 0
        self._tag = ""
        self._error: tuple[str, str] | None = None
        self._row_count = 0
        self._first_row = b""

    @functools.cached_property
    def text(self) -> str:
        """The statement with literals for its parameters, as far as they are bound and can be decoded."""
        portal = self._request.portal
        if portal is None:
            return self.sql
        parameters = wire_values(portal.parameters, portal.statement.parameter_types, portal.parameter_formats)
        return with_literals(self.sql, parameters, self.session.encoding)

    @property
    def result(self) -> StatementResult:
        """The result, for which this waits. A broken connection is reported as an error."""
        while self._result is None:
            self.wait()
        return self._result

    def send(self, *, hold_commit: bool = False) -> None:
        """Send the request, unless that has been done.

        With ``hold_commit``, a statement outside of a transaction block keeps its locks, and its commit follows as
        another exchange. Use it only for statements that are allowed in a transaction block.
        """
        if self._is_sent:
            return
        self._is_sent = True
        session = self.session
        if session.is_closed:
            self._finish_broken()
            return
        if hold_commit and self.executes and not self.is_automatic_commit and session.status is TransactionStatus.IDLE:
            self._hold_commit()

        messages = self._request.messages
        last_kind = messages[-1].kind
        if session.skips_until_sync and last_kind != FromClient.SYNC:
            self._completions_due = 0
        elif last_kind not in READY_REQUESTS:
            self._completions_due = sum(message.kind in COMPLETED_REQUESTS for message in messages)
            session.awaits_sync |= self._completions_due > 0
            messages = [*messages, FLUSH_MESSAGE]  # the server would keep the response until the client asks for it
        session.is_running = True
        session.server.send(messages)
        if self._completions_due == 0:
            self._finish()

    def wait(self, timeout: float | None = None) -> bool:
        """Send the request, and receive the response. Return False if nothing arrives for ``timeout`` seconds."""
        self.send()
        session = self.session
        while self._result is None:
            if rows := session.server.parser.next_rows():
                self._receive_rows(rows)
            elif message := session.server.next_message():
                self._receive(message)
            elif session.server.has_ended:
                self._finish_broken()
            elif not self._wait_for_data(timeout):
                return False
        return True

    def has_response(self) -> bool:
        """Return whether the response is complete, or more of it is waiting to be received."""
        return self._result is not None or bool(wait_until_readable([self.session.server], 0))

    def cancel_as_deadlock(self) -> None:
        """Make the running statement fail as the victim of a deadlock does."""
        self.cancel_as(DEADLOCK_DETECTED, "deadlock detected")

    def cancel_as(self, sqlstate: str, error: str) -> None:
        """Cancel the running statement, and wait for its response. Unless it completes first, it gets this error."""
        self._cancellation_error = error_message("ERROR", sqlstate, error)
        if not self.wait(0):
            self.session.cancel()
            self.wait()

    def _hold_commit(self) -> None:
        messages = self._request.messages
        if messages[-1].kind == FromClient.SYNC:
            messages.pop()
            self.session.client.put_back(SYNC_MESSAGE)
        elif messages[-1].kind == FromClient.QUERY and not self.session.awaits_sync:
            self.session.query("BEGIN")
            self.needs_commit = True

    def _wait_for_data(self, timeout: float | None) -> bool:
        session = self.session
        if self._copy_ends_with:
            session.deliver()
            if self._relay_copy_data():
                return True  # while sending, the proxy may have received the rest of the response
        channels = [session.server, session.client] if self._copy_ends_with else [session.server]
        return receive_from_any(channels, timeout)

    def _relay_copy_data(self) -> bool:
        """Pass on what the client has sent, and return whether there was anything."""
        client = self.session.client
        messages = []
        while self._copy_ends_with and (message := client.next_message()):
            messages.append(message)
            if message.kind in self._copy_ends_with:
                is_extended = self._request.messages[-1].kind != FromClient.QUERY
                self._copy_ends_with = (FromClient.SYNC,) if is_extended and message.kind in COPY_MESSAGES else ()
        self.session.server.send(messages)
        if self._copy_ends_with and client.has_ended:
            self.session.close()
        return bool(messages)

    def _receive_rows(self, rows: RowBatch) -> None:
        self._row_count += rows.row_count
        if self._row_count == 1:
            self._first_row = rows.data[HEADER_BYTES:]
        self._hold(rows)

    def _receive(self, message: WireMessage) -> None:
        self.session.track(message)
        self._request.learn_from(message)
        match message.kind:
            case FromServer.COMMAND_COMPLETE:
                self._tag = FieldReader(message.body).string().decode()
                self.needs_commit &= self._tag not in BEGIN_TAGS  # then the transaction is the client's
            case FromServer.ERROR:
                message = self._note_error(message)
            case FromServer.COPY_IN | FromServer.COPY_BOTH:
                self._copy_ends_with = (FromClient.COPY_DONE, FromClient.COPY_FAIL)
                self._completions_due = None
        self._hold(message)
        if self._ends_response(message):
            self._finish()

    def _note_error(self, message: WireMessage) -> WireMessage:
        """Record an error, and return the message that the client gets for it."""
        sqlstate, _text = parse_error(message.body, self.session.encoding)
        if self._cancellation_error and sqlstate == QUERY_CANCELED:
            message = self._cancellation_error
        self._error = parse_error(message.body, self.session.encoding)
        return message

    def _hold(self, message: WireMessage | RowBatch) -> None:
        if self._held_bytes > MAX_HELD_BYTES:
            self.session.deliver()
            self._held_bytes = 0
        self.session.held.append(message)
        self._held_bytes += len(message.encode()) + HELD_MESSAGE_OVERHEAD

    def _ends_response(self, message: WireMessage) -> bool:
        if self._completions_due is None:
            return message.kind == FromServer.READY
        if message.kind in COMPLETIONS:
            self._completions_due -= 1
        return self._completions_due == 0 or message.kind == FromServer.ERROR

    def _finish(self) -> None:
        session = self.session
        session.is_running = False
        if self._completions_due is not None:
            if self._error:
                session.infer_failure()
            elif self.executes and not session.skips_until_sync:
                session.infer_status(self.sql, self._tag)
        if self.needs_commit and session.status is TransactionStatus.FAILED:
            session.held.pop()  # its ReadyForQuery shows the proxy's transaction
            session.query("ROLLBACK")
            session.held.append(WireMessage(FromServer.READY, session.status.value))
        self.needs_commit &= session.status is TransactionStatus.OPEN

        if self._error:
            sqlstate, error = self._error
            self._result = StatementResult(session.in_transaction, error, sqlstate)
        else:
            self._result = StatementResult(session.in_transaction, tag=self._tag, summary=self._summary())

    def _finish_broken(self) -> None:
        self.needs_commit = False
        sqlstate, error = self._error or (CONNECTION_FAILURE, "the connection was closed")
        self._result = StatementResult(in_transaction=False, error=error, sqlstate=sqlstate)

    def _summary(self) -> str:
        request = self._request
        if self._row_count == 1 and request.statement and len(self._first_row) <= MAX_SUMMARY_BYTES:
            formats = request.portal.column_formats if request.portal else []
            values = wire_values(FieldReader(self._first_row).values(), request.statement.column_types, formats)
            texts = [value_as_text(value, self.session.encoding) for value in values]
            if texts and all(text is not None and text.isprintable() for text in texts):
                return ", ".join(map(str, texts))
        count = self._tag.rpartition(" ")[2]
        if not count.isdecimal():
            return ""
        return "1 row" if count == "1" else f"{count} rows"
