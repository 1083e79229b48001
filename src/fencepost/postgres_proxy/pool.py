"""Passes the server's side of a closed connection on to the next client of the proxy.

A new server process takes longer to start, and to load the catalog, than most requests take. A client must not be able
to tell that its process has served another one, so:

- The server's side is reset when the client's side is closed, and so releases its locks at the same point as before.
  It is only kept if it was between two requests, and if the reset has succeeded.
- It goes only to a client with the same startup parameters.
- ``DISCARD ALL`` leaves some state, such as a custom setting. The observer knows the statements, so it opts in by
  setting ``ProxySession.pool``, and opts out after any that may leave such state.
- ``DISCARD ALL`` returns to the defaults that applied at the login. Whoever changes those calls ``clear``.

A client that gets a spare is not asked for its password. The proxy admits only the user who has started it.
"""

import select
import threading
from collections.abc import Mapping
from typing import NamedTuple

from fencepost.postgres_proxy.channel import WireChannel, poll_socket
from fencepost.postgres_proxy.wire import WireMessage

MAX_SPARES = 4
"""Enough for two actors with two connections each. The server may be the user's, and limits its connections."""


class Login(NamedTuple):
    parameters: Mapping[str, str]
    greeting: list[WireMessage]
    """What the server has sent from AuthenticationOk up to ReadyForQuery."""
    generation: int
    """That of the pool, just before the login."""


class Spare(NamedTuple):
    server: WireChannel
    login: Login


class SessionPool:
    """Any thread may use it. Call ``clear`` last."""

    def __init__(self) -> None:
        self.generation = 0
        """How often it has been cleared."""
        self._spares: list[Spare] = []
        self._lock = threading.Lock()

    def put(self, spare: Spare) -> None:
        with self._lock:
            if spare.login.generation != self.generation:
                spare.server.socket.close()
                return
            self._spares.append(spare)
            if len(self._spares) > MAX_SPARES:
                self._spares.pop(0).server.socket.close()

    def take(self, parameters: Mapping[str, str]) -> Spare | None:
        with self._lock:
            suitable = [spare for spare in self._spares if spare.login.parameters == parameters]
            for spare in reversed(suitable):
                self._spares.remove(spare)
                if not poll_socket(spare.server.socket, select.POLLIN):
                    return spare
                spare.server.socket.close()  # the server has ended the session, and has said so
        return None

    def clear(self) -> None:
        """End the spare sessions. Those that are in use now will end when they are closed."""
        with self._lock:
            self.generation += 1
            while self._spares:
                self._spares.pop().server.socket.close()
