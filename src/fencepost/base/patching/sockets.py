"""A socket for Fencepost's own connections, which no patch of ``socket.socket`` affects."""

import socket


class UnpatchedSocket(socket.socket):
    """The proxy shares its process with code that patches or replaces ``socket.socket``, but not its base class."""

    connect = socket.SocketType.connect
    recv = socket.SocketType.recv
    send = socket.SocketType.send
    sendall = socket.SocketType.sendall
