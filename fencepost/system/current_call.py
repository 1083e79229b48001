"""Which call is under way: written where the process that started this one can read it, as a call may never return."""

import mmap
from time import monotonic

_LINE = mmap.mmap(-1, 1024)
"""Shared with every copy of this process."""
WIDTH = 20
"""So many digits has the time: whoever reads while another one writes sees a time, too, if a wrong one."""


class under_way:  # noqa: N801 - it is used as a function
    """Within the context, this call is under way; afterwards, the one that was so before, if there was one."""

    def __init__(self, call: str) -> None:
        self.call = call

    def __enter__(self) -> None:
        self.before = _LINE[: _LINE.find(b"\0") + 1]
        line = f"{monotonic():0{WIDTH}.6f} {self.call}".encode()[: len(_LINE) - 1] + b"\0"
        _LINE[: len(line)] = line

    def __exit__(self, *_: object) -> None:
        _LINE[: len(self.before)] = self.before


def clear() -> None:
    """Whatever was under way is so no longer: its process has ended."""
    _LINE[0] = 0


def current() -> tuple[float, str]:
    """When the call began that is under way, and the call; an empty one if there is none."""
    line = _LINE[:].partition(b"\0")[0]
    return float(line[:WIDTH] or 0), line[WIDTH + 1 :].decode(errors="replace")
