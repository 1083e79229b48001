"""Finds out whether a call reads a clock, and where."""

import linecache
import re
from collections.abc import Iterator
from dataclasses import dataclass

from fencepost.base.call_sites import CallStack
from fencepost.findings.traces import CallTrace, Command, FileAction, FileOperation, Statement
from fencepost.gate.violations.problems import ClockSource

_SQL_READS_CLOCK = re.compile(r"\b(now|\w+_timestamp|timeofday|current_(date|time)|localtime(stamp)?)\b", re.IGNORECASE)
_REDIS_MAY_READ_CLOCK = frozenset({"TIME", "EVAL", "EVALSHA", "FCALL"})  # expiring keys follow any change correctly
_USES_FILE_TIMES = re.compile(r"(st_|get)[mc]time")


@dataclass(frozen=True)
class Reading:
    """A line that reads a clock."""

    source: ClockSource
    stack: CallStack


def readings_in(trace: CallTrace, *, has_server: bool) -> Iterator[Reading]:
    """Yield the accesses that may read a clock other than Python's."""
    for event in trace.events:
        match event.what:
            case Statement(sql) if has_server and _SQL_READS_CLOCK.search(sql):
                yield Reading(ClockSource.SERVER, event.stack)
            case Command(words) if words[0].upper() in _REDIS_MAY_READ_CLOCK:
                yield Reading(ClockSource.SERVER, event.stack)
            case FileOperation(FileAction.STAT | FileAction.LIST) if _may_use_file_times(event.stack):
                yield Reading(ClockSource.FILE_TIMES, event.stack)


def _may_use_file_times(stack: CallStack) -> bool:
    """Every ``exists()`` is a ``stat``, so look whether the module mentions a timestamp at all."""
    return any(_USES_FILE_TIMES.search("".join(linecache.getlines(site.path))) for site in stack[:1])
