"""Finds out who owns the other end of a connection on this machine, and whether it has been closed."""

import contextlib
import os
import select
import socket
import struct
import sys

from fencepost.base.host.system import IS_LINUX
from fencepost.base.patching.sockets import UnpatchedSocket

POLL_PEER_CLOSED = select.POLLRDHUP if IS_LINUX else select.POLLHUP
"""The event of ``poll`` for a peer that sends no more, even if some of its data is still unread."""
SEND_WITHOUT_SIGPIPE = getattr(socket, "MSG_NOSIGNAL", 0)
"""A Python that was built for an old macOS lacks this flag. Python ignores the signal unless a program changes that."""

DARWIN_SOL_LOCAL = 0
DARWIN_LOCAL_PEERCRED = 1
DARWIN_CREDENTIALS = struct.Struct("=4xI68x")  # of struct xucred: the user

NETLINK_SOCK_DIAG = 4
SOCK_DIAG_BY_FAMILY = 20
NETLINK_REQUEST = 1
NETLINK_HEADER = struct.Struct("=IHHII")  # struct nlmsghdr
DIAG_REQUEST = struct.Struct("=BBxxI36sIQ")  # struct inet_diag_req_v2
DIAG_RESPONSE = struct.Struct("=4x36s24xII")  # of struct inet_diag_msg: the ports and addresses, the user, the inode
ALL_TCP_STATES = 2**32 - 1
NO_SOCKET_COOKIE = 2**64 - 1
UNIX_CREDENTIALS = struct.Struct("iII")  # struct ucred
TCP_TABLE_READS = 3  # the kernel may skip a line if the table changes while it is read

TcpEnd = tuple[str, int]


def peer_user_id(connection: socket.socket) -> int | None:
    """Return the owner of the other end of a Unix or IPv4 connection, or None if that cannot be shown.

    A TCP socket that has been closed seems to belong to root. It is recognized by having no inode.
    """
    if connection.family == socket.AF_UNIX:
        return unix_peer_user_id(connection)
    look_ups = [owner_by_netlink, owner_in_tcp_table] if IS_LINUX else [owner_among_processes]
    for look_up in look_ups:
        with contextlib.suppress(OSError):
            return look_up(connection.getpeername(), connection.getsockname())
    return None


def unix_peer_user_id(connection: socket.socket) -> int:
    if IS_LINUX:
        credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, UNIX_CREDENTIALS.size)
        _pid, user_id, _group_id = UNIX_CREDENTIALS.unpack(credentials)
    else:
        credentials = connection.getsockopt(DARWIN_SOL_LOCAL, DARWIN_LOCAL_PEERCRED, DARWIN_CREDENTIALS.size)
        (user_id,) = DARWIN_CREDENTIALS.unpack(credentials)
    return int(user_id)


def owner_among_processes(local: TcpEnd, remote: TcpEnd) -> int | None:
    """Search the sockets of each process that this user may inspect. It is most likely this one, or a new one."""
    import psutil  # noqa: PLC0415 - on Linux, a standalone reproducer does without it

    for pid in [os.getpid(), *reversed(psutil.pids())]:
        with contextlib.suppress(psutil.Error, OSError):
            process = psutil.Process(pid)
            if any((each.laddr, each.raddr) == (local, remote) for each in process.net_connections("tcp4")):
                return process.uids().effective
    return None


def owner_by_netlink(local: TcpEnd, remote: TcpEnd) -> int | None:
    """Ask the kernel about one socket; see sock_diag(7). Raise ``OSError`` if it does not say."""
    ends = struct.pack("!HH16s16s", local[1], remote[1], socket.inet_aton(local[0]), socket.inet_aton(remote[0]))
    request = DIAG_REQUEST.pack(socket.AF_INET, socket.IPPROTO_TCP, ALL_TCP_STATES, ends, 0, NO_SOCKET_COOKIE)
    header = NETLINK_HEADER.pack(NETLINK_HEADER.size + len(request), SOCK_DIAG_BY_FAMILY, NETLINK_REQUEST, 0, 0)
    with UnpatchedSocket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
        kernel.send(header + request)
        response = kernel.recv(4096)
    if NETLINK_HEADER.unpack_from(response)[1] != SOCK_DIAG_BY_FAMILY:
        raise OSError("the kernel has no information about this socket")
    found_ends, user_id, inode = DIAG_RESPONSE.unpack_from(response, NETLINK_HEADER.size)
    has_same_ports = found_ends[:4] == ends[:4]  # if the socket is gone, the kernel finds a listener on its port
    return user_id if inode and has_same_ports else None


def owner_in_tcp_table(local: TcpEnd, remote: TcpEnd) -> int | None:
    """Search the list of all sockets, which takes milliseconds, but needs no kernel module; see proc_net(5)."""
    ends = [f"{int.from_bytes(socket.inet_aton(host), sys.byteorder):08X}:{port:04X}" for host, port in (local, remote)]
    for _ in range(TCP_TABLE_READS):
        with open("/proc/net/tcp", encoding="ascii") as table:
            for line in table:
                columns = line.split()
                if columns[1:3] == ends and columns[9] != "0":
                    return int(columns[7])
    return None
