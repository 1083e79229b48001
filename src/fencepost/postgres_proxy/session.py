"""A connection through the PostgreSQL proxy: its two sides, and the state of its session on the server."""

import contextlib
import enum
import re
import select
import socket
import threading
from collections.abc import Callable, Iterator

from fencepost.base.host.peers import POLL_PEER_CLOSED
from fencepost.postgres_proxy.address import ServerAddress
from fencepost.postgres_proxy.channel import SessionEnded, WireChannel, poll_socket, receive_from_any
from fencepost.postgres_proxy.literals import python_encoding
from fencepost.postgres_proxy.pool import Login, SessionPool, Spare
from fencepost.postgres_proxy.requests import SessionNames
from fencepost.postgres_proxy.sockets import connect_to_server
from fencepost.postgres_proxy.wire import (
    CANCEL_REQUEST,
    CLIENT_LIMITS,
    FLUSH_MESSAGE,
    SERVER_LIMITS,
    SYNC_MESSAGE,
    FieldReader,
    FromClient,
    FromServer,
    RowBatch,
    WireMessage,
    parse_error,
    query_message,
)

SESSION_END_TIMEOUT_S = 30  # only a server that is frozen or unreachable takes this long
HIDDEN_NAME = b"fencepost\0"
"""Names the statement and the portal of the proxy's own queries, which must not replace the client's unnamed ones."""
BEGIN_TAGS = ("BEGIN", "START TRANSACTION")
END_TAGS = ("COMMIT", "ROLLBACK", "PREPARE TRANSACTION")
KEEPS_TRANSACTION = re.compile(r"\b(rollback(\s+(work|transaction))?\s+to|and\s+chain)\b", re.IGNORECASE)


class TransactionStatus(enum.Enum):
    """Whether a session is in a transaction block. The value is the body of ReadyForQuery."""

    IDLE = b"I"
    OPEN = b"T"
    FAILED = b"E"


class ProxyQueryError(Exception):
    """A query of the proxy itself has failed."""


class ProxySession:
    """One connection. Any thread may use its state, and call the methods that precede those for the relay."""

    def __init__(self, client: socket.socket, upstream: ServerAddress, on_close: Callable[[], None]) -> None:
        self.parameters: dict[str, str] = {}
        """The client's startup parameters, which include ``user`` and ``database``."""
        self.status = TransactionStatus.IDLE
        self.is_closed = False

        self.client = WireChannel(client, CLIENT_LIMITS)
        self.names = SessionNames()
        self.encoding = "utf-8"
        self.held: list[WireMessage | RowBatch] = []
        """What the server has sent, and the client has not been given yet."""
        self.is_running = False
        """Whether the server is working on a request."""
        self.awaits_sync = False
        """Whether messages of the extended protocol have been sent since the last ReadyForQuery."""
        self.skips_until_sync = False
        """After an error in the extended protocol, the server ignores all messages up to the next Sync."""
        self.in_implicit_transaction = False
        """Whether a statement has run outside of a transaction block, and the next Sync will commit it."""
        self.has_terminated = False
        """Whether the client has sent Terminate."""
        self.pool: SessionPool | None = None
        """Provides the server's side if it can, and gets it afterwards. An observer may set it while ``connecting``."""
        self.login: Login | None = None
        """How the server's side began, once it is logged in."""

        self._upstream = upstream
        self._on_close = on_close
        self._server: WireChannel | None = None
        self._cancel_key = b""
        self._lock = threading.RLock()
        self._is_relayed = True
        self._is_reset = False
        self._is_idle = False
        self._server_turn = threading.RLock()  # the relay thread holds it, except while it is idle

    @property
    def backend_pid(self) -> int:
        """The id of the session's process on the server, or 0 until it is connected."""
        return int.from_bytes(self._cancel_key[:4])

    @property
    def in_transaction(self) -> bool:
        return self.status is not TransactionStatus.IDLE or self.in_implicit_transaction

    @property
    def server(self) -> WireChannel:
        if self._server is None:
            raise SessionEnded
        return self._server

    def client_has_left(self) -> bool:
        """Return whether the client has closed its socket. On one machine, that is known as soon as it has done so."""
        return bool(poll_socket(self.client.socket, POLL_PEER_CLOSED)) or self.has_terminated or self.is_closed

    def is_busy(self) -> bool:
        """Return whether the client waits for a response, or has sent or closed something unnoticed."""
        # The relay stops being idle before it receives, so in this order nothing is missed.
        has_input = poll_socket(self.client.socket, select.POLLIN)
        return self._is_relayed and bool(has_input or not self._is_idle)

    def query(self, sql: str) -> list[list[str | None]]:
        """Run one statement without the client noticing, and return its rows as text.

        The relay thread may call this unless a statement is running. Other threads wait until the relay is idle.
        Raise ``ProxyQueryError`` if the statement fails, and ``SessionEnded`` if the connection has ended.
        """
        with self._server_turn:
            if self.is_closed:
                raise SessionEnded
            response = self._send_hidden(sql)
        rows = []
        for message in response:
            if message.kind == FromServer.ERROR:
                raise ProxyQueryError(f"{sql}: {parse_error(message.body, self.encoding)[1]}")
            if message.kind == FromServer.DATA_ROW:
                values = FieldReader(message.body).values()
                rows.append([None if value is None else value.decode(self.encoding) for value in values])
        return rows

    def close(self) -> None:
        """Break the connection on both sides. Unless a statement is running, wait until its locks are released."""
        with self._lock:
            if not self.is_closed:
                self.is_closed = True
                self._is_reset = self._try_to_reset()
                if not self._is_reset:
                    self._end_server_session()
                self.client.shut_down(socket.SHUT_RDWR)
            self._release_if_unused()

    # For the relay

    @contextlib.contextmanager
    def relaying(self) -> Iterator[None]:
        """Reserve the server's side for the calling thread."""
        with self._server_turn:
            yield

    @contextlib.contextmanager
    def idle(self) -> Iterator[None]:
        """Suspend ``relaying`` while there is nothing to relay."""
        self._is_idle = True
        self._server_turn.release()
        try:
            yield
        finally:
            self._is_idle = False
            self._server_turn.acquire()

    def connect(self) -> None:
        """Open the server's side. Raise ``OSError`` if that fails."""
        self._attach(WireChannel(connect_to_server(self._upstream), SERVER_LIMITS))

    def adopt(self, spare: Spare) -> None:
        """Take over a server's side that is logged in, and hold its greeting for the client."""
        self._attach(spare.server)
        for message in spare.login.greeting:
            self.track(message)
            self.held.append(message)
        self.login = spare.login

    def track(self, message: WireMessage) -> None:
        """Update the state from a message of the server."""
        if message.kind == FromServer.READY:
            self.status = TransactionStatus(message.body)
            self.awaits_sync = False
            self.skips_until_sync = False
            self.in_implicit_transaction = False
            if self.status is TransactionStatus.IDLE:
                self.names.portals.clear()
        elif message.kind == FromServer.PARAMETER_STATUS:
            reader = FieldReader(message.body)
            if reader.string() == b"client_encoding":
                self.encoding = python_encoding(reader.string().decode())
        elif message.kind == FromServer.BACKEND_KEY:
            self._cancel_key = message.body

    def infer_status(self, sql: str, tag: str) -> None:
        """Update the state after a statement within a pipeline, where no ReadyForQuery reports it."""
        if tag in BEGIN_TAGS or (tag in END_TAGS and KEEPS_TRANSACTION.search(sql)):
            self.status = TransactionStatus.OPEN
        elif tag in END_TAGS:
            self.status = TransactionStatus.IDLE
        self.in_implicit_transaction = self.status is TransactionStatus.IDLE and tag not in END_TAGS

    def infer_failure(self) -> None:
        """Like ``infer_status``, after an error."""
        self.skips_until_sync = True
        self.in_implicit_transaction = False
        if self.status is TransactionStatus.OPEN:
            self.status = TransactionStatus.FAILED

    def deliver(self) -> None:
        """Give the client what has been held back."""
        if not self.is_closed:
            self.client.send(self.held)
        self.held.clear()

    def cancel(self) -> None:
        """Ask the server to cancel the running statement."""
        send_cancel_request(self._upstream, CANCEL_REQUEST + self._cancel_key)

    def end_relay(self) -> None:
        """Declare that the relay thread no longer uses the sockets."""
        with self._lock:
            self._is_relayed = False
            self._release_if_unused()

    def _attach(self, server: WireChannel) -> None:
        with self._lock:
            self._server = server
            if self.is_closed:
                raise SessionEnded

    def _send_hidden(self, sql: str) -> list[WireMessage]:
        """Run a statement, and return the response. Keep the messages that are meant for the client."""
        syncs = not self.awaits_sync  # a Sync in the middle of the client's pipeline would commit it
        self.server.send([*hidden_request(sql.encode(self.encoding)), SYNC_MESSAGE if syncs else FLUSH_MESSAGE])
        response = []
        kinds: list[bytes] = []
        while FromServer.READY not in kinds[-1:]:
            message = self.server.wait_for_message()
            self.track(message)
            if message.kind in (FromServer.NOTIFICATION, FromServer.PARAMETER_STATUS):
                self.held.append(message)
                continue
            response.append(message)
            kinds.append(message.kind)
            if not syncs and message.kind == FromServer.ERROR:
                self.close()  # the server would skip the rest of the client's pipeline
                break
            if not syncs and message.kind == FromServer.CLOSE_COMPLETE and kinds.count(message.kind) == 4:
                break
        return response

    def _try_to_reset(self) -> bool:
        """Release all that the end of the session would, but keep its process. Return False if that is not possible."""
        if self.pool is None or self.login is None:
            return False
        if not self._server_turn.acquire(blocking=False):  # the relay may be paused in the middle of an exchange
            return False
        try:
            return not self.is_running and not self.awaits_sync and self._reset()
        finally:
            self._server_turn.release()

    def _reset(self) -> bool:
        statements = ["ROLLBACK", "DISCARD ALL"] if self.in_transaction else ["DISCARD ALL"]
        self.server.send(map(query_message, statements))
        kinds: list[bytes] = []
        while kinds.count(FromServer.READY) < len(statements):
            if message := self.server.next_message():
                kinds.append(message.kind)
            elif self.server.has_ended or not receive_from_any([self.server], SESSION_END_TIMEOUT_S):
                return False
        return FromServer.ERROR not in kinds

    def _end_server_session(self) -> None:
        if self._server is None:
            return
        if self.has_terminated:
            self._server.send([WireMessage(FromClient.TERMINATE)])
        if self.backend_pid and not self.is_running:
            # A backend leaves its socket open until it exits, which is after it has released its locks.
            self._server.shut_down(socket.SHUT_WR)
            self._server.wait_for_end(SESSION_END_TIMEOUT_S)
        self._server.shut_down(socket.SHUT_RDWR)

    def _release_if_unused(self) -> None:
        if self.is_closed and not self._is_relayed:
            self.client.socket.close()
            if self._server is not None:
                self._give_up(self._server)
            self._on_close()

    def _give_up(self, server: WireChannel) -> None:
        if self._is_reset and self.pool is not None and self.login is not None:
            self._server = None  # from now on, it is another session's
            self.pool.put(Spare(server, self.login))
        else:
            server.socket.close()


def hidden_request(sql: bytes) -> list[WireMessage]:
    """Return the messages that run a statement without parameters. The response has four CloseComplete messages."""
    free_names = [WireMessage(FromClient.CLOSE, kind + HIDDEN_NAME) for kind in (b"P", b"S")]
    return [
        *free_names,  # after an error, the server has skipped the last two messages of the previous request
        WireMessage(FromClient.PARSE, HIDDEN_NAME + sql + b"\0" + bytes(2)),
        WireMessage(FromClient.BIND, HIDDEN_NAME + HIDDEN_NAME + bytes(6)),
        WireMessage(FromClient.EXECUTE, HIDDEN_NAME + bytes(4)),
        *free_names,
    ]


def send_cancel_request(address: ServerAddress, body: bytes) -> None:
    """Send a CancelRequest on a connection of its own, and wait until the server has acted on it."""
    with connect_to_server(address) as connection:
        channel = WireChannel(connection, SERVER_LIMITS)
        channel.send([WireMessage(b"", body)])
        channel.wait_for_end(SESSION_END_TIMEOUT_S)
