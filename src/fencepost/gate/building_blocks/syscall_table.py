"""The system calls that work on files, grouped by what they do."""

import enum
from dataclasses import dataclass


class SyscallKind(enum.Enum):
    """What a system call does to a file."""

    OPEN = enum.auto()
    MKDIR = enum.auto()
    SYMLINK = enum.auto()
    LINK = enum.auto()
    RENAME = enum.auto()
    UNLINK = enum.auto()
    CHMOD = enum.auto()
    UTIME = enum.auto()
    TRUNCATE = enum.auto()
    FALLOCATE = enum.auto()
    WRITE = enum.auto()
    COPY = enum.auto()
    SPLICE = enum.auto()
    SYNC = enum.auto()
    SYNCFS = enum.auto()
    READ = enum.auto()


@dataclass(frozen=True)
class SyscallGroup:
    """The system calls of one kind, and the name of an errno with which they can fail."""

    error: str
    names: tuple[str, ...]


SYSCALL_GROUPS = {
    SyscallKind.OPEN: SyscallGroup("EMFILE", ("open", "openat", "openat2", "creat")),
    SyscallKind.MKDIR: SyscallGroup("ENOSPC", ("mkdir", "mkdirat")),
    SyscallKind.SYMLINK: SyscallGroup("ENOSPC", ("symlink", "symlinkat")),
    SyscallKind.LINK: SyscallGroup("ENOSPC", ("link", "linkat")),
    SyscallKind.RENAME: SyscallGroup("EIO", ("rename", "renameat", "renameat2")),
    SyscallKind.UNLINK: SyscallGroup("EIO", ("unlink", "unlinkat", "rmdir")),
    SyscallKind.CHMOD: SyscallGroup("EIO", ("chmod", "fchmod", "fchmodat", "fchmodat2")),
    SyscallKind.UTIME: SyscallGroup("EIO", ("utimensat",)),
    SyscallKind.TRUNCATE: SyscallGroup("EIO", ("truncate", "ftruncate")),
    SyscallKind.FALLOCATE: SyscallGroup("ENOSPC", ("fallocate",)),
    SyscallKind.WRITE: SyscallGroup("ENOSPC", ("write", "writev", "pwrite64", "pwritev", "pwritev2")),
    SyscallKind.COPY: SyscallGroup("ENOSPC", ("copy_file_range", "sendfile")),
    SyscallKind.SPLICE: SyscallGroup("ENOSPC", ("splice",)),
    SyscallKind.SYNC: SyscallGroup("EIO", ("fsync", "fdatasync")),
    SyscallKind.SYNCFS: SyscallGroup("EIO", ("syncfs",)),
    SyscallKind.READ: SyscallGroup("EIO", ("read", "readv", "pread64", "preadv", "preadv2")),
}
"""x86_64 has all of these system calls. arm64 has only the newer ones of each kind, such as ``renameat``."""

KIND_OF_SYSCALL = {name: kind for kind, group in SYSCALL_GROUPS.items() for name in group.names}
