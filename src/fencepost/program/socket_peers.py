"""Finds out which user owns the other end of a connection on this machine. This needs Linux."""

import contextlib
import socket
import struct
import sys

from fencepost.program.postgres_sockets import UnpatchedSocket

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
        credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, UNIX_CREDENTIALS.size)
        _pid, user_id, _group_id = UNIX_CREDENTIALS.unpack(credentials)
        return int(user_id)
    for look_up in (owner_by_netlink, owner_in_tcp_table):
        with contextlib.suppress(OSError):
            return look_up(connection.getpeername(), connection.getsockname())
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
