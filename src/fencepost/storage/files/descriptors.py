"""Keeps track of descriptors that can be closed without notice."""

import os
from typing import NamedTuple

from fencepost.program.host_files import open_descriptors, path_of_descriptor


class Inode(NamedTuple):
    device: int
    number: int


def inode_of(descriptor: int) -> Inode | None:
    """Return None if the descriptor is not open."""
    try:
        status = os.fstat(descriptor)
    except OSError:
        return None
    return Inode(status.st_dev, status.st_ino)


class DescriptorSet:
    """Descriptors of this process, each with the file that it had when it was added."""

    def __init__(self) -> None:
        self._inodes: dict[int, Inode] = {}

    def __bool__(self) -> bool:
        return bool(self._inodes)

    def __contains__(self, descriptor: int) -> bool:
        return descriptor in self._inodes

    def add(self, descriptor: int) -> None:
        if inode := inode_of(descriptor):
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
        return bool(self._inodes) and inode_of(descriptor) in self._inodes.values()

    def forget_closed(self) -> bool:
        """Remove the descriptors that have been closed, and return whether there were any.

        The other descriptors of the same file take their place, because they may be duplicates.
        """
        closed = {descriptor: inode for descriptor, inode in self._inodes.items() if inode_of(descriptor) != inode}
        for descriptor in closed:
            del self._inodes[descriptor]
        if closed:
            for descriptor in open_descriptors():
                if inode_of(descriptor) in closed.values():
                    self.add(descriptor)
        return bool(closed)
