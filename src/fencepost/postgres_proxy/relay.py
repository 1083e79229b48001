"""The thread that relays one connection of the PostgreSQL proxy, and the observer that it reports to."""

import contextlib
import os
import socket
from collections.abc import Callable
from typing import Protocol

from fencepost.base.host.peers import peer_user_id
from fencepost.postgres_proxy.address import ServerAddress
from fencepost.postgres_proxy.channel import SessionEnded, wait_until_readable
from fencepost.postgres_proxy.exchange import CONNECTION_FAILURE, Exchange
from fencepost.postgres_proxy.pool import Login
from fencepost.postgres_proxy.requests import PreparedStatement, WireRequest
from fencepost.postgres_proxy.session import ProxySession, send_cancel_request
from fencepost.postgres_proxy.wire import (
    CANCEL_REQUEST,
    GSS_REQUEST,
    TLS_REQUEST,
    FieldReader,
    FromClient,
    FromServer,
    ProtocolViolation,
    WireMessage,
    error_message,
    parse_startup_parameters,
    query_message,
)

AUTHENTICATION_OK = 0
AUTHENTICATION_SASL = 10
AUTHENTICATION_SASL_FINAL = 12
PROTOCOL_VIOLATION = "08P01"
INVALID_AUTHORIZATION = "28000"
INTERNAL_ERROR = "XX000"


class ProxyObserver:
    """Sees and controls what passes through a proxy. Each method runs in the relay thread of the connection.

    An exception ends the session with an error that quotes it, and ``PostgresProxy.raise_observer_error`` raises it.
    """

    def connecting(self, session: ProxySession) -> None:
        """A client has sent its ``parameters``, and the server has not been contacted. Close the session to refuse."""

    def connected(self, session: ProxySession) -> None:
        """The client has logged in. It learns of that when this returns."""

    def exchange(self, exchange: Exchange) -> None:
        """A request has arrived. When this returns, the proxy completes the exchange, and passes the response on.

        To lose the request, close the session. To lose the response, ``wait`` for it first.
        """

    def disconnected(self, session: ProxySession) -> None:
        """A connection that was ``connecting`` has ended, for whichever reason.

        If the client has left, the server keeps its locks until the session is closed, which an override may delay.
        """
        session.close()


class RelayOwner(Protocol):
    """What a relay needs from its proxy."""

    upstream: ServerAddress
    observer: ProxyObserver

    def record_error(self, error: BaseException) -> None: ...


class ConnectionRelay:
    """Serves one client, one exchange at a time."""

    def __init__(self, proxy: RelayOwner, client: socket.socket, on_close: Callable[[ConnectionRelay], None]) -> None:
        self.session = ProxySession(client, proxy.upstream, lambda: on_close(self))
        self._proxy = proxy
        self._is_announced = False
        self._prepared_sql: str | None = None  # of the previous exchange, if that prepared without executing

    def run(self) -> None:
        session = self.session
        try:
            with session.relaying():
                self._relay()
        except BaseException as error:  # noqa: BLE001 - the owner of the proxy raises it
            self._proxy.record_error(error)
            self._fail(INTERNAL_ERROR, f"{type(error).__name__}: {error}")
        session.client.shut_down(socket.SHUT_RDWR)
        try:
            if self._is_announced:
                self._proxy.observer.disconnected(session)
            else:
                session.close()
        except BaseException as error:  # noqa: BLE001 - as above
            self._proxy.record_error(error)
            session.close()
        session.end_relay()

    def _relay(self) -> None:
        try:
            if self._start():
                while not self.session.is_closed:
                    self._serve(self._read_request())
        except SessionEnded:
            self.session.deliver()  # the server may have said why
        except ProtocolViolation as error:
            self._fail(PROTOCOL_VIOLATION, str(error))

    def _fail(self, sqlstate: str, text: str) -> None:
        self.session.held = [error_message("FATAL", sqlstate, f"Fencepost's proxy: {text}")]
        self.session.deliver()
        self.session.close()

    # Logging in

    def _start(self) -> bool:
        """Relay the login. Return whether it has succeeded."""
        session = self.session
        if peer_user_id(session.client.socket) != os.geteuid():
            self._fail(INVALID_AUTHORIZATION, "only the user who started it may connect")
            return False
        packet = self._read_startup_packet()
        if packet.body.startswith(CANCEL_REQUEST):
            with contextlib.suppress(OSError):  # the protocol has no response to a cancel request
                send_cancel_request(self._proxy.upstream, packet.body)
            return False

        session.parameters = parse_startup_parameters(packet.body)
        self._is_announced = True
        self._proxy.observer.connecting(session)
        if session.is_closed:
            return False
        if session.pool and (spare := session.pool.take(session.parameters)):
            session.adopt(spare)
        elif not self._log_in(packet):
            return False
        self._proxy.observer.connected(session)
        session.deliver()
        return True

    def _log_in(self, packet: WireMessage) -> bool:
        session = self.session
        generation = session.pool.generation if session.pool else 0
        try:
            session.connect()
        except OSError as error:
            self._fail(CONNECTION_FAILURE, f"cannot connect to {self._proxy.upstream}: {error}")
            return False
        session.server.send([packet])
        session.login = Login(session.parameters, self._authenticate(), generation)
        return True

    def _read_startup_packet(self) -> WireMessage:
        client = self.session.client
        while True:
            packet = client.parser.next_startup_packet()
            if packet is None:
                self._wait_during_login()
            elif packet.body in (TLS_REQUEST, GSS_REQUEST):
                client.send_bytes(b"N")  # this connection does not leave the machine
            else:
                return packet

    def _authenticate(self) -> list[WireMessage]:
        """Relay messages up to the first ReadyForQuery, which is held back. Return those from AuthenticationOk on."""
        session = self.session
        greeting = []
        while True:
            message = session.server.wait_for_message()
            session.track(message)
            session.held.append(without_channel_binding(message))
            if authentication_code(message) in (None, AUTHENTICATION_OK):
                greeting.append(message)
            if message.kind == FromServer.READY:
                return greeting
            if authentication_code(message) not in (None, AUTHENTICATION_OK, AUTHENTICATION_SASL_FINAL):
                session.deliver()
                while (answer := session.client.next_message()) is None:
                    self._wait_during_login()
                session.server.send([answer])

    def _wait_during_login(self) -> None:
        """Receive more from the client. The session is idle until then: a task cannot go on if its loop has stopped."""
        client = self.session.client
        if client.has_ended:
            raise SessionEnded
        with self.session.idle():
            wait_until_readable([client])
        client.receive()

    # Requests

    def _read_request(self) -> WireRequest:
        """Wait for the next request. Raise ``SessionEnded`` if either side has ended the connection."""
        session = self.session
        request = WireRequest(session.names, session.encoding)
        while not request.is_complete:
            # After a Flush, the client may be waiting. But pg8000 sends one after each message, along with the rest.
            may_be_waiting = bool(request.messages) and request.messages[-1].kind == FromClient.FLUSH
            message = self._arrived_message() if may_be_waiting else self._wait_for_client()
            if message is None:
                break
            if not request.accepts(message):
                session.client.put_back(message)
                break
            if message.kind == FromClient.TERMINATE:
                session.has_terminated = True
                break
            request.add(message)
        if not request.messages:
            raise SessionEnded
        return request

    def _arrived_message(self) -> WireMessage | None:
        client = self.session.client
        if message := client.next_message():
            return message
        client.receive()
        return client.next_message()

    def _wait_for_client(self) -> WireMessage | None:
        """Return the client's next message, or None if it has left. Meanwhile, pass on notifications and the like."""
        session = self.session
        while (message := session.client.next_message()) is None and not session.client.has_ended:
            while unsolicited := session.server.next_message():
                session.track(unsolicited)
                session.held.append(unsolicited)
            if session.server.has_ended:
                raise SessionEnded
            if session.held:
                session.deliver()
                continue
            with session.idle():
                readable = wait_until_readable([session.client, session.server])
            for channel in readable:
                channel.receive()
        return message

    def _serve(self, request: WireRequest) -> None:
        session = self.session
        if request.statement and not session.skips_until_sync:
            exchange = Exchange(session, request, is_first=request.statement.sql != self._prepared_sql)
            self._observe(exchange)
            self._prepared_sql = None if exchange.executes or exchange.result.error else exchange.sql
            if exchange.needs_commit and not session.is_closed:
                self._commit_simple_query()
        elif session.in_implicit_transaction and request.messages[-1].kind == FromClient.SYNC:
            request.statement = PreparedStatement("COMMIT")
            request.executes = True
            self._observe(Exchange(session, request, is_automatic_commit=True))
        else:
            Exchange(session, request).wait()
        session.deliver()
        if session.server.has_ended:
            raise SessionEnded

    def _observe(self, exchange: Exchange) -> None:
        self._proxy.observer.exchange(exchange)
        exchange.wait()

    def _commit_simple_query(self) -> None:
        """End the transaction that ``hold_commit`` has begun, so that the client sees a single response."""
        session = self.session
        response = session.held[:-1]  # without its ReadyForQuery
        session.held = []
        request = WireRequest(session.names, session.encoding)
        request.add(query_message("COMMIT"))
        commit = Exchange(session, request, is_automatic_commit=True)
        self._observe(commit)
        ending = [message for message in session.held if message.kind != FromServer.COMMAND_COMPLETE]
        session.held = ending if commit.result.error else response + ending


def authentication_code(message: WireMessage) -> int | None:
    return FieldReader(message.body).integer(4) if message.kind == FromServer.AUTHENTICATION else None


def without_channel_binding(message: WireMessage) -> WireMessage:
    """Remove the offer to bind SCRAM to the TLS connection. The client has no such connection, and would give up."""
    if authentication_code(message) != AUTHENTICATION_SASL:
        return message
    return WireMessage(message.kind, message.body.replace(b"SCRAM-SHA-256-PLUS\0", b""))
