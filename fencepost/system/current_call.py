"""Which call is under way: written where the process that started this one can read it, as a call may never return."""

import mmap
from struct import Struct
from time import monotonic

_FORM = Struct("d256p")
_LINE = mmap.mmap(-1, _FORM.size)
"""When it began, and the call. Shared with every copy of this process."""


class under_way:  # noqa: N801 - it is used as a function
    """Within the context, this call is under way; afterwards, the one that was so before, if there was one."""

    def __init__(self, call: str) -> None:
        self.call = call

    def __enter__(self) -> None:
        self.before, _LINE[:] = _LINE[:], _FORM.pack(monotonic(), self.call.encode())

    def __exit__(self, *_: object) -> None:
        _LINE[:] = self.before


def clear() -> None:
    """Whatever was under way is so no longer: its process has ended."""
    _LINE[:] = bytes(_FORM.size)


def current() -> tuple[float, str]:
    """When the call began that is under way, and the call; an empty one if there is none."""
    began, call = _FORM.unpack(_LINE[:])
    return began, call.decode(errors="replace")
