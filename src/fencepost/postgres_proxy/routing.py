"""Sends the connections of any PostgreSQL driver through a proxy in the process that opens them."""

import contextlib
import os
from collections.abc import Iterator
from urllib.parse import unquote, urlsplit

from fencepost.drivers.postgres import Destination, Detour, intercept_connects
from fencepost.postgres_proxy.address import ServerAddress, server_address
from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.postgres_proxy.relay import ProxyObserver


class ProcessProxies:
    """A proxy for each process and server, started when it is first needed. A fork inherits none of their threads."""

    def __init__(self, observer: ProxyObserver) -> None:
        self._observer = observer
        self._proxies: dict[tuple[int, ServerAddress], PostgresProxy] = {}

    def address_for(self, server: ServerAddress) -> ServerAddress:
        """Return where the calling process's proxy for this server listens."""
        key = (os.getpid(), server)
        if key not in self._proxies:
            # TCP, because a process that is killed could not remove a Unix socket.
            proxy = PostgresProxy(server, self._observer, tcp=True)
            if self._proxies.setdefault(key, proxy) is not proxy:  # another thread was faster
                proxy.close()
        return self._proxies[key].address

    @property
    def running(self) -> list[PostgresProxy]:
        """The proxies of the calling process."""
        return [proxy for (pid, _), proxy in list(self._proxies.items()) if pid == os.getpid()]

    def close(self) -> None:
        running = self.running
        self._proxies.clear()
        for proxy in running:
            proxy.close()


@contextlib.contextmanager
def routed_connections(url: str, observer: ProxyObserver) -> Iterator[ProcessProxies]:
    """Let the observer see each connection to the database at ``url`` that is opened within the context.

    The name of the database identifies these connections, since the drivers disagree on the default address. The
    proxies outlast the context, as the connections may.
    """
    server = server_address(url)
    database = unquote(urlsplit(url).path.removeprefix("/"))
    proxies = ProcessProxies(observer)

    def route(destination: Destination) -> Detour | None:
        if destination.database != database:
            return None
        proxy = proxies.address_for(server)
        return Detour(proxy.host, proxy.port, database)

    with intercept_connects(route):
        yield proxies
