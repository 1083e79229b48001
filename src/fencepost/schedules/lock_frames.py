"""Tells from its innermost frame that a sleeping thread waits for a lock. This is for macOS, which does not say.

It recognizes ``with lock:`` and ``lock.acquire()``, and so the conditions, events, queues and futures that are built on
them. Functions that wait in C by another name, such as ``SimpleQueue.get``, are not recognized.
"""

import dis
import functools
import threading
from types import CodeType

from fencepost.program.call_sites import current_frames
from fencepost.schedules.hosts import Sleep

_LOOKUPS = ("LOAD_ATTR", "LOAD_METHOD", "LOAD_SPECIAL")
_LOCK_METHODS = ("acquire", "__enter__")


def lock_call_of(native_id: int) -> Sleep | None:
    """Return how a thread of this process would sleep in the function that it is calling, if that takes a lock."""
    for thread in threading.enumerate():
        if thread.native_id == native_id and (frame := current_frames().get(thread.ident or 0)):
            return lock_call_at(frame.f_code, frame.f_lasti)
    return None


@functools.lru_cache
def lock_call_at(code: CodeType, offset: int) -> Sleep | None:
    """Do the same for one instruction."""
    instructions = [instruction for instruction in dis.get_instructions(code) if instruction.offset <= offset]
    if not instructions:
        return None
    *earlier, current = instructions
    if current.opname == "BEFORE_WITH":  # since Python 3.14, this is an ordinary call
        return Sleep.FOREVER
    # A call begins at the same place in the source as the lookup of its method.
    lookups = [each for each in earlier if each.opname in _LOOKUPS and _start_of(each) == _start_of(current)]
    if "CALL" not in current.opname or not lookups or _name_of(lookups[-1]) not in _LOCK_METHODS:
        return None
    has_arguments = current.arg or current.opname == "CALL_FUNCTION_EX"
    return Sleep.WITH_TIMEOUT if has_arguments else Sleep.FOREVER  # any argument may be a timeout


def _name_of(lookup: dis.Instruction) -> object:
    return lookup.argrepr if lookup.opname == "LOAD_SPECIAL" else lookup.argval


def _start_of(instruction: dis.Instruction) -> object:
    return instruction.positions and (instruction.positions.lineno, instruction.positions.col_offset)
