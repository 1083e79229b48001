"""A socket for Fencepost's own connections, which no patch of ``socket.socket`` affects."""

import socket


class UnpatchedSocket(socket.socket):
    """A socket with the methods of the base class in C. Other code may patch ``socket.socket``, but not that class."""

    connect = socket.SocketType.connect
    recv = socket.SocketType.recv
    send = socket.SocketType.send
    sendall = socket.SocketType.sendall
