"""The pieces of wording that several parts of a diagnostic share."""

import re
from collections.abc import Iterable

from fencepost.base.text import listed, shorten
from fencepost.drivers.files.data_files import DATABASE_NAME
from fencepost.findings.kinds import Trigger
from fencepost.gate.diagnosis.traced_calls import TracedCall
from fencepost.gate.engine.calling import MESSAGE_WIDTH
from fencepost.model.base import LOCKED, Raised
from fencepost.model.history import Operation
from fencepost.storage.files.trace import DATA

_CONDITIONS = {
    Trigger.CONCURRENCY: "another call runs concurrently",
    Trigger.LOCK_TIMEOUT: "another client holds a lock that it needs",
    Trigger.ARRIVAL: "it is enqueued at a certain moment",
    Trigger.JOB_FAILURE: "it raises",
    Trigger.SECOND_OPEN: "another process opens the storage",
    Trigger.BACKLOG: "it waits for long",
    Trigger.SLOW_JOB: "it takes longer than its lease",
    Trigger.MIXED_VERSIONS: "two versions share the storage",
    Trigger.CLOCK_CHANGE: "the clock changes",
    Trigger.FORK: "a forked process inherits the handle",
    Trigger.CANCELLATION: "its task is cancelled",
    Trigger.SIGNAL: "it is interrupted by SIGTERM",
    Trigger.KILL: "its process is killed",
    Trigger.CONNECTION_LOSS: "its connection to the server fails",
    Trigger.PAUSE: "its process is paused",
    Trigger.SERVER_FULL: "the server runs out of memory",
    Trigger.IO_ERROR: "a file operation fails",
    Trigger.CTRL_C: "it is interrupted by Ctrl-C",
    Trigger.POWER_LOSS: "the machine loses power",
}
_SCRATCH_PATH = re.compile(rf"""/[^\s'"]*/{re.escape(DATABASE_NAME)}""")
_TEMPORARY_NAME = re.compile(r"""(/[^\s'"]*/)?\btmp[a-z0-9_]{8}\b""")


def condition(triggers: Iterable[Trigger]) -> str:
    """Return a clause that can follow a sentence about a call, such as " if its process is killed", or else nothing."""
    clauses = [_CONDITIONS[trigger] for trigger in triggers]
    return f" if {' and '.join(clauses)}" if clauses else ""


def subject(call: TracedCall) -> str:
    """Name the function in which a call was when it stopped."""
    return "open()" if call.stopped_in_open else call.name


def joined(names: Iterable[str]) -> str:
    """Return "a", "a and b" or "a, b and c", without duplicates."""
    return listed(list(dict.fromkeys(names)))


def outcome(operation: Operation) -> tuple[str, str]:
    """Return "returned" or "raised", and what follows that word."""
    result = operation.result
    if result == LOCKED and operation.trace and operation.trace.error:
        return "raised", without_scratch_path(shorten(operation.trace.error, MESSAGE_WIDTH))
    return ("raised" if isinstance(result, Raised) else "returned"), value_text(result)


def value_text(result: object) -> str:
    if result == LOCKED:
        return "a lock error"
    if not isinstance(result, Raised):
        return repr(result)
    return without_scratch_path(f"{result.error}: {result.message}") if result.message else result.error


def without_scratch_path(text: str) -> str:
    """Replace the paths that differ in each run: the one that ``open`` received, and those from ``tempfile``."""
    return _TEMPORARY_NAME.sub("<temporary file>", _SCRATCH_PATH.sub(DATA, text))
