"""Cuts a fork off from the files and the connections that it shares with its parent."""

import contextlib
import os
import stat
from collections.abc import Collection
from posix import close, dup2, fstat, listdir, lseek  # tests may replace those of `os`, as pyfakefs does
from posix import open as open_descriptor

_DIRECTORY = "/dev/fd"
_OUTPUTS = (1, 2)


def detach_descriptors(keep: Collection[int]) -> None:
    """Give each open file a private, read-only descriptor under the same number, and disconnect everything else.

    Otherwise a fork could write to the test's database or talk to its servers. It would also move the position in each
    file that it reads, and keep the test's locks and ports in use. The numbers stay taken, so nothing new gets one.
    """
    for descriptor in map(int, listdir(_DIRECTORY)):
        if descriptor in keep:
            continue
        try:
            is_file = stat.S_ISREG(fstat(descriptor).st_mode)
        except OSError:  # it was that of the directory
            continue
        if descriptor in _OUTPUTS:
            replacement = open_descriptor(os.devnull, os.O_WRONLY)
        else:
            replacement = _reopen(descriptor) if is_file else open_descriptor(os.devnull, os.O_RDONLY)
        dup2(replacement, descriptor)
        close(replacement)


def _reopen(descriptor: int) -> int:
    with contextlib.suppress(OSError):
        position = lseek(descriptor, 0, os.SEEK_CUR)
        private = open_descriptor(f"/proc/self/fd/{descriptor}", os.O_RDONLY)  # this also works if it was deleted
        lseek(private, position, os.SEEK_SET)
        return private
    return open_descriptor(os.devnull, os.O_RDONLY)
