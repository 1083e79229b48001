"""Makes each operation on a data file a step, and each wait for a file lock a wait in the scheduler."""

import contextlib
import errno
import fcntl
import os
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.base.host.descriptors import open_descriptors, path_of_descriptor
from fencepost.drivers.files.calls import LOCK_IS_HELD, FileCall, FileVerb
from fencepost.drivers.files.patch import ignoring_files, intercept_files
from fencepost.schedules.actor import Actor, Backend, current_actor
from fencepost.schedules.executions import Response
from fencepost.storage.files.footprints import FilePart, FileState, anywhere, footprint_of_failure, footprint_of_success
from fencepost.storage.files.trace import display_name
from fencepost.storage.interception.tracing import paused


@contextlib.contextmanager
def file_backend(directory: Path) -> Iterator[FileBackend]:
    """Schedule the operations on the files in ``directory``, the working directory and the temporary directory.

    Files that actors use must be opened within the context. The interceptors in ``drivers`` stay below this patch, so
    they record and announce an operation once it is the actor's turn.
    """
    directories = [str(directory), os.getcwd(), tempfile.gettempdir()]
    backend = FileBackend(directories)
    with intercept_files(backend.execute, directories):
        yield backend


class FileBackend(Backend):
    """The hook of ``intercept_files``. ``directories`` are searched for the other names of a hard link."""

    def __init__(self, directories: Sequence[str]) -> None:
        self._directories = sorted({os.path.realpath(directory) for directory in directories})
        self._locked = _DescriptorSet()  # closing one of these may release a lock
        self._unseen = _DescriptorSet()  # through these, the code under test may read and write at any time
        self._being_opened: list[str] = []  # their descriptors belong in `_unseen` once they exist

    def execute(self, call: FileCall) -> Any:
        """Execute a call, as a step if it is an actor's."""
        actor = current_actor()
        if actor is None:
            result = call.run()
            self._note_success(call)
            return result
        if actor.is_in_step:  # a callback of a driver, which cannot pause
            return self._execute_for(actor, call)
        with actor.step(_describe(call)):
            return self._execute_for(actor, call)

    def catch_up(self, actor: Actor, *, finished: bool) -> None:  # noqa: ARG002 - part of the protocol
        """Assume that the actor has written through each unseen descriptor, and notice the locks that it dropped."""
        with ignoring_files():
            self._find_unseen_descriptors()
            if self._unseen:
                actor.touch([anywhere(FilePart.CONTENT, writes=True)])
            self._unseen.forget_closed()
            if self._locked.forget_closed():
                actor.touch([anywhere(FilePart.LOCKS, writes=True)])

    def resume(self, actor: Actor) -> None:  # noqa: ARG002 - part of the protocol
        """Forget what was closed in the meantime, which is not this actor's doing."""
        with ignoring_files():
            self._find_unseen_descriptors()
            self._unseen.forget_closed()
            self._locked.forget_closed()

    def _execute_for(self, actor: Actor, call: FileCall) -> Any:
        actor.mark(call.verb.value)
        if call.attempt is None:
            return self._attempt(actor, call)
        while True:
            with contextlib.suppress(*LOCK_IS_HELD):
                return self._attempt(actor, call)
            # The kernel detects a deadlock between locks on ranges, and fails one of the calls. With `flock`, all hang.
            if not actor.wait_for_lock(can_time_out=call.verb is FileVerb.LOCKF):
                error = OSError(errno.EDEADLK, os.strerror(errno.EDEADLK))
                actor.respond(Response(error=error.strerror))
                raise error

    def _attempt(self, actor: Actor, call: FileCall) -> Any:
        """Execute the call without waiting, and touch what it has read and written."""
        with paused():  # looking at the files is not a part of the call's trace
            files = [FileState(argument, self._directories) for argument in call.files]
            if self._may_release_lock(call):
                actor.touch(files[0].part(FilePart.LOCKS, writes=True))
        try:
            result = (call.attempt or call.run)()
        except OSError as error:
            actor.touch(footprint_of_failure(call, files, error))
            actor.respond(Response(error=error.strerror))
            if call.verb is FileVerb.FLOCK:
                self._locked.discard(_descriptor(call))
            raise
        actor.touch(footprint_of_success(call, files))
        actor.respond(Response())
        self._note_success(call)
        return result

    def _may_release_lock(self, call: FileCall) -> bool:
        if call.verb is FileVerb.FLOCK:  # it converts a lock by releasing it first, even if it then fails
            return _descriptor(call) in self._locked
        # Closing any descriptor of a file releases the process's locks on its ranges.
        return call.verb is FileVerb.CLOSE and self._locked.has_file_of(_descriptor(call))

    def _note_success(self, call: FileCall) -> None:
        match call.verb:
            case FileVerb.FLOCK if call.flags & fcntl.LOCK_UN:
                self._locked.discard(_descriptor(call))
            case FileVerb.FLOCK | FileVerb.LOCKF:
                self._locked.add(_descriptor(call))
            case FileVerb.CLOSE:
                self._locked.forget_closed()
            case FileVerb.OPEN_UNSEEN:
                with paused():
                    self._being_opened.append(os.path.realpath(call.files[0].path()))

    def _find_unseen_descriptors(self) -> None:
        while self._being_opened:
            self._unseen.add_all_of_path(self._being_opened.pop())


def _descriptor(call: FileCall) -> int:
    return int(call.files[0].file)


def _describe(call: FileCall) -> str:
    names = [display_name(os.path.basename(argument.path())) for argument in call.files]
    return f"{call.verb.value} {' to '.join(names)}"


class _Inode(NamedTuple):
    device: int
    number: int


def _inode_of(descriptor: int) -> _Inode | None:
    """Return None if the descriptor is not open."""
    try:
        status = os.fstat(descriptor)
    except OSError:
        return None
    return _Inode(status.st_dev, status.st_ino)


class _DescriptorSet:
    """Descriptors that can be closed without notice, each with the file that it had when it was added."""

    def __init__(self) -> None:
        self._inodes: dict[int, _Inode] = {}

    def __bool__(self) -> bool:
        return bool(self._inodes)

    def __contains__(self, descriptor: int) -> bool:
        return descriptor in self._inodes

    def add(self, descriptor: int) -> None:
        if inode := _inode_of(descriptor):
            self._inodes[descriptor] = inode

    def add_all_of_path(self, path: str) -> None:
        """Add each descriptor for which the kernel has this name. That also works for a deleted file."""
        for descriptor in open_descriptors():
            if path_of_descriptor(descriptor) == path:
                self.add(descriptor)

    def discard(self, descriptor: int) -> None:
        self._inodes.pop(descriptor, None)

    def has_file_of(self, descriptor: int) -> bool:
        """Return whether this descriptor or another one for the same file is in the set."""
        return bool(self._inodes) and _inode_of(descriptor) in self._inodes.values()

    def forget_closed(self) -> bool:
        """Remove the descriptors that have been closed, and return whether there were any.

        The other descriptors of the same file take their place, because they may be duplicates.
        """
        closed = {descriptor: inode for descriptor, inode in self._inodes.items() if _inode_of(descriptor) != inode}
        for descriptor in closed:
            del self._inodes[descriptor]
        if closed:
            for descriptor in open_descriptors():
                if _inode_of(descriptor) in closed.values():
                    self.add(descriptor)
        return bool(closed)
