"""The audit events of the functions in ``os`` that take a path.

The event ``open`` is not among them, since its flags decide what it does.
"""

from typing import NamedTuple

from fencepost.drivers.files.calls import FileVerb


class AuditedPath(NamedTuple):
    """The positions of a path and of its ``dir_fd`` among the arguments of an event."""

    position: int
    dir_fd: int | None = None


class AuditedFileEvent(NamedTuple):
    """What an event does, and to which files. A destination comes last."""

    verb: FileVerb
    paths: list[AuditedPath]


FILE_EVENTS = {
    "os.chmod": AuditedFileEvent(FileVerb.SET_ATTRIBUTES, [AuditedPath(0, dir_fd=2)]),
    "os.chown": AuditedFileEvent(FileVerb.SET_ATTRIBUTES, [AuditedPath(0, dir_fd=3)]),
    "os.link": AuditedFileEvent(FileVerb.LINK, [AuditedPath(0, dir_fd=2), AuditedPath(1, dir_fd=3)]),
    "os.listdir": AuditedFileEvent(FileVerb.LIST, [AuditedPath(0)]),
    "os.mkdir": AuditedFileEvent(FileVerb.CREATE, [AuditedPath(0, dir_fd=2)]),
    "os.remove": AuditedFileEvent(FileVerb.DELETE, [AuditedPath(0, dir_fd=1)]),
    "os.removexattr": AuditedFileEvent(FileVerb.SET_ATTRIBUTES, [AuditedPath(0)]),
    "os.rename": AuditedFileEvent(FileVerb.RENAME, [AuditedPath(0, dir_fd=2), AuditedPath(1, dir_fd=3)]),
    "os.rmdir": AuditedFileEvent(FileVerb.DELETE, [AuditedPath(0, dir_fd=1)]),
    "os.scandir": AuditedFileEvent(FileVerb.LIST, [AuditedPath(0)]),
    "os.setxattr": AuditedFileEvent(FileVerb.SET_ATTRIBUTES, [AuditedPath(0)]),
    "os.symlink": AuditedFileEvent(FileVerb.LINK, [AuditedPath(1, dir_fd=2)]),
    "os.truncate": AuditedFileEvent(FileVerb.WRITE, [AuditedPath(0)]),
    "os.utime": AuditedFileEvent(FileVerb.SET_ATTRIBUTES, [AuditedPath(0, dir_fd=3)]),
}


def file_events(*verbs: FileVerb) -> set[str]:
    """Return the names of the events with these verbs."""
    return {name for name, event in FILE_EVENTS.items() if event.verb in verbs}


ENTRY_EVENTS = file_events(FileVerb.CREATE, FileVerb.DELETE, FileVerb.LINK, FileVerb.RENAME)
"""The events that change an entry of a directory, and so a symbolic link itself."""
