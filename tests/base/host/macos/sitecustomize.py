"""Makes Python on Linux look like Python on macOS, in every process that has this directory on its ``PYTHONPATH``.

It removes what macOS lacks, and imitates what Fencepost uses instead, as the source of XNU 11417 defines it. It cannot
show that the imitation is faithful. ``sys.platform`` stays, since the standard library would load missing modules.
"""

import _socket
import ctypes
import errno
import fcntl
import functools
import os
import posix
import resource
import select
import shutil
import signal
import socket
import struct
import sys
import termios
import threading

import psutil

HIDDEN_PROC = "//proc"  # this spelling is for psutil and the imitations only
THREAD_ID_OFFSET = 2**32  # the id of a thread has 64 bits, and is never that of its process

OS_NAMES = """
    copy_file_range eventfd fdatasync getresgid getresuid getxattr listxattr memfd_create pidfd_open pipe2 posix_fadvise
    posix_fallocate removexattr sched_getaffinity sched_setaffinity setxattr splice unshare
    O_DIRECT O_NOATIME O_PATH O_TMPFILE ST_NODEV ST_NOEXEC
"""
SOCKET_NAMES = "AF_NETLINK MSG_MORE MSG_NOSIGNAL SO_PEERCRED SOCK_CLOEXEC SOCK_NONBLOCK TCP_CORK TCP_QUICKACK"
MISSING_NAMES = {
    os: OS_NAMES,
    posix: OS_NAMES,
    socket: SOCKET_NAMES,
    _socket: SOCKET_NAMES,
    fcntl: "F_GETPIPE_SZ F_GETSIG F_OFD_GETLK F_OFD_SETLK F_OFD_SETLKW F_SETPIPE_SZ F_SETSIG",
    resource: "prlimit RUSAGE_THREAD",
    select: "epoll POLLRDHUP",
    signal: "pidfd_send_signal sigtimedwait sigwaitinfo SIGPWR SIGRTMAX SIGRTMIN",
}
MISSING_C_FUNCTIONS = ("memfd_create", "prctl")

POLLRDHUP = select.POLLRDHUP
SO_PEERCRED = socket.SO_PEERCRED
real_listdir = posix.listdir
real_open = posix.open
real_poll = select.poll
real_readlink = posix.readlink


def error(number):
    return OSError(number, os.strerror(number))


def replaces(name, *owners):
    """Install a function in place of an attribute. It receives the original first."""

    def install(function):
        original = getattr(owners[0], name)

        def replacement(*args, **kwargs):
            return function(original, *args, **kwargs)

        for each in (function, replacement):  # otherwise Fencepost would take these frames for the code under test
            each.__code__ = each.__code__.replace(co_filename="<macOS>")
        for owner in owners:
            setattr(owner, name, functools.wraps(original)(replacement))
        return function

    return install


# Files


def is_missing(path):
    return type(path) is str and (path[:6] in ("/proc", "/proc/") or path[:8] == "/dev/shm" or path[:8] == "/dev/fd/")


def refuse_paths(event, arguments):
    if event in ("open", "os.listdir", "os.scandir", "os.mkdir"):
        path = os.fspath(arguments[0]) if isinstance(arguments[0], os.PathLike) else arguments[0]
        if is_missing(path):
            raise error(errno.ENOENT)
    is_unix_address = event in ("socket.bind", "socket.connect") and isinstance(arguments[1], str)
    if is_unix_address and not 0 < len(arguments[1]) < 104:
        raise OSError("AF_UNIX path too long, or empty")


@replaces("access", os, posix)
def access(original, path, *args, **kwargs):
    return not is_missing(str(path)) and original(path, *args, **kwargs)


@replaces("readlink", os, posix)
def readlink(original, path, **kwargs):
    if is_missing(path):
        raise error(errno.ENOENT)
    return original(path, **kwargs)


@replaces("sendfile", os, posix)
def sendfile(*_):
    raise error(errno.ENOTSOCK)


@replaces("fcntl", fcntl)
def control_file(original, file, command, argument=0):
    if command in (10, 36, 37, 38):  # F_SETSIG and the locks of Linux
        raise error(errno.EINVAL)
    if command != 50:  # F_GETPATH
        return original(file, command, argument)
    path = real_readlink(f"{HIDDEN_PROC}/self/fd/{file}")
    if not path.startswith("/"):
        raise error(errno.EBADF)
    return os.fsencode(path.removesuffix(" (deleted)")).ljust(len(argument), b"\0")


# Sockets


class Poll:
    """Reports POLLHUP as soon as the peer sends no more."""

    def __init__(self):
        self._poll = real_poll()
        self.unregister = self._poll.unregister

    def register(self, file, events=select.POLLIN | select.POLLPRI | select.POLLOUT):
        self._poll.register(file, events | (POLLRDHUP if events & (select.POLLIN | select.POLLHUP) else 0))

    modify = register

    def poll(self, timeout=None):
        results = self._poll.poll(timeout)
        return [(file, events & ~POLLRDHUP | (select.POLLHUP if events & POLLRDHUP else 0)) for file, events in results]


@replaces("getsockopt", socket.socket)
def getsockopt(original, connection, level, option, *size):
    if (level, option) == (0, 1) and connection.family == socket.AF_UNIX:  # LOCAL_PEERCRED
        _, user, group = struct.unpack("iII", original(connection, socket.SOL_SOCKET, SO_PEERCRED, 12))
        return struct.pack("IIh16I", 0, user, 1, *[group] * 16)[: size[0]]
    if (level, option) == (socket.SOL_SOCKET, 0x1024):  # SO_NWRITE
        return struct.unpack("i", fcntl.ioctl(connection, termios.TIOCOUTQ, bytes(4)))[0]
    return original(connection, level, option, *size)


@replaces("shutdown", socket.socket)
def shutdown(original, connection, how):
    if connection.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
        raise error(errno.ENOTCONN)
    original(connection, how)


@replaces("socketpair", _socket)
def socketpair(original, *args):
    ends = original(*args)
    for end in ends:
        end.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)  # Linux doubles it
    return ends


# Processes


def read_proc(path):
    descriptor = real_open(f"{HIDDEN_PROC}/{path}", os.O_RDONLY)
    try:
        return posix.read(descriptor, 2**16).decode(errors="replace")
    finally:
        posix.close(descriptor)


def state_in(directory):
    try:
        return read_proc(f"{directory}/stat").rpartition(")")[2].split()[0]
    except OSError, IndexError:
        return ""


def threads_of(pid):
    try:
        return [] if state_in(pid) == "Z" else list(map(int, real_listdir(f"{HIDDEN_PROC}/{pid}/task")))
    except OSError:
        return []


def proc_pidinfo(pid, flavor, argument, buffer, size):
    if flavor == 6:  # PROC_PIDLISTTHREADS
        threads = threads_of(pid)
        buffer[: len(threads)] = threads
        return 8 * len(threads)
    thread = argument.value - {5: 0, 15: THREAD_ID_OFFSET}[flavor]  # PROC_PIDTHREADINFO and PROC_PIDTHREADID64INFO
    state = {"R": 1, "T": 2, "S": 3, "D": 4}.get(state_in(f"{pid}/task/{thread}"))
    try:
        cpu_ns = int(read_proc(f"{pid}/task/{thread}/schedstat").split()[0])
    except OSError, IndexError:
        return 0
    info = struct.pack("QQ8i64s", cpu_ns, 0, 0, 0, state or 0, 0, 0, 0, 0, 0, b"")
    if state is None or size < len(info):
        return 0
    buffer.raw = info
    return len(info)


def proc_listchildpids(pid, buffer, _size):
    children = []
    for thread in threads_of(pid):
        try:
            children += map(int, read_proc(f"{pid}/task/{thread}/children").split())
        except OSError:
            continue
    buffer[: len(children)] = children
    return len(children)


@replaces("__getitem__", ctypes.CDLL)
def look_up(original, library, name):
    if name in MISSING_C_FUNCTIONS:
        raise AttributeError(name)
    return {"proc_pidinfo": proc_pidinfo, "proc_listchildpids": proc_listchildpids}.get(name) or original(library, name)


@replaces("get_native_id", threading)
def get_native_id(original):
    return original() + THREAD_ID_OFFSET


@replaces("killpg", os, posix)
def killpg(original, group, number):
    is_zombie = state_in(group) == "Z"
    original(group, number)
    if is_zombie:
        raise error(errno.EPERM)


@replaces("status", psutil.Process)
def status(original, process):
    status = original(process)
    return status if status in (psutil.STATUS_ZOMBIE, psutil.STATUS_STOPPED) else psutil.STATUS_RUNNING


for module, names in MISSING_NAMES.items():
    for name in set(names.split()) & vars(module).keys():
        delattr(module, name)
        if name in getattr(module, "__all__", ()):
            module.__all__.remove(name)
del psutil.Process.memory_maps
psutil.PROCFS_PATH = HIDDEN_PROC
select.poll = Poll
shutil._USE_CP_SENDFILE = shutil._USE_CP_COPY_FILE_RANGE = False
shutil._copyxattr = lambda *_, **__: None
signal.signal(signal.SIGIO, signal.SIG_IGN)
resource.setrlimit(resource.RLIMIT_NOFILE, (256, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
sys.addaudithook(refuse_paths)
__name__ = "os"  # the sandbox asks which module has sent a signal, and looks past this one to its caller
