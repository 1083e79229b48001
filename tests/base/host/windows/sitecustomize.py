"""Removes what Python lacks on Windows, in every process that has this directory on its ``PYTHONPATH``."""

import ctypes
import os
import pathlib  # noqa: F401 - on Linux, these two need some of the names while they are imported
import select
import signal
import socket
import subprocess  # noqa: F401
import sys

MISSING_MODULES = "fcntl grp pwd resource termios"
MISSING_NAMES = {
    os: "fork geteuid getpgrp killpg lockf nice pread pwrite register_at_fork setpgid setsid statvfs waitid WNOHANG",
    select: "epoll poll POLLHUP POLLIN POLLOUT POLLRDHUP",
    signal: "pthread_sigmask setitimer SIGALRM SIGCHLD SIGCONT SIGHUP SIGIO SIGKILL SIGSTOP SIGUSR1 SIGUSR2",
    socket: "AF_UNIX MSG_DONTWAIT",
}


def load_library(library, name, *args, original=ctypes.CDLL.__init__, **kwargs):
    if name is None:
        raise TypeError("a library needs a name")
    original(library, name, *args, **kwargs)


ctypes.CDLL.__init__ = load_library
sys.modules.update(dict.fromkeys(MISSING_MODULES.split()))
for module, names in MISSING_NAMES.items():
    for name in names.split():
        delattr(module, name)
