"""Finds the thread or task that is waiting for a statement, from the proxy's thread that relays it.

The proxy sees only a connection. So this looks for a stack in which a driver is working on that connection. The result
is for diagnostics, and for choosing the default checks. No verdict and no name of a failpoint depends on it.
"""

import asyncio
import re
import threading
from collections.abc import Iterator
from types import FrameType
from typing import Any, NamedTuple

from fencepost.base.call_sites import awaiting_frames, current_frames, frames_from, stack_of_frames
from fencepost.deployment.failpoints import StatementCaller
from fencepost.postgres_proxy.exchange import Exchange
from fencepost.postgres_proxy.proxy import PROXY_THREAD_NAME

PYTHON_DRIVERS = ("asyncpg", "pg8000", "psycopg")
HOUSEKEEPING = re.compile(r"\s*(begin|rollback|savepoint|release|fetch|move|close)\b", re.IGNORECASE)
"""The statements that a driver may send on its own, apart from COMMIT."""


class Stack(NamedTuple):
    thread_id: int
    frames: list[FrameType]
    """Outermost first."""


def find_caller(exchange: Exchange) -> StatementCaller:
    """Return who has sent this statement. If that is not found, the calling thread stands in, with an empty stack."""
    stack = _find_stack(exchange.session.backend_pid) or Stack(threading.get_native_id(), [])
    is_implicit = bool(HOUSEKEEPING.match(exchange.sql)) and not _has_passed(stack, exchange.sql)
    return StatementCaller(stack.thread_id, stack_of_frames(stack.frames), is_implicit)


def _find_stack(backend_pid: int) -> Stack | None:
    threads = list(_thread_stacks())
    for stack in (*threads, *_task_stacks(threads)):
        if any(_backend_pid(frame.f_locals.get("self")) == backend_pid for frame in _driver_frames(stack)):
            return stack
    if len(threads) == 1:
        return threads[0]
    # psycopg2 is written in C and has no frames, so look at the variables of the function that calls it.
    for stack in threads:
        if any(_backend_pid(value) == backend_pid for value in _values_in_reach(stack.frames[-1])):
            return stack
    return None


def _thread_stacks() -> Iterator[Stack]:
    innermost_frames = current_frames()
    del innermost_frames[threading.get_ident()]  # it would form a cycle that keeps the variables of all threads alive
    for thread in threading.enumerate():
        innermost = innermost_frames.get(thread.ident or 0)
        if innermost and thread.native_id and thread.name != PROXY_THREAD_NAME:
            frames = list(frames_from(innermost))
            yield Stack(thread.native_id, frames[::-1])


def _task_stacks(threads: list[Stack]) -> Iterator[Stack]:
    for thread in threads:
        if loop := _event_loop(thread):
            for task in asyncio.all_tasks(loop):
                yield Stack(thread.thread_id, list(awaiting_frames(task.get_coro())))


def _event_loop(thread: Stack) -> asyncio.AbstractEventLoop | None:
    for frame in thread.frames:
        if _package(frame.f_globals.get("__name__")) == "asyncio":
            owner = frame.f_locals.get("self")
            loop = vars(owner).get("_loop") if isinstance(owner, asyncio.Runner) else owner  # uvloop has no frames
            if isinstance(loop, asyncio.AbstractEventLoop):
                return loop
    return None


def _driver_frames(stack: Stack) -> list[FrameType]:
    return [frame for frame in stack.frames if _package(frame.f_globals.get("__name__")) in PYTHON_DRIVERS]


def _has_passed(stack: Stack, sql: str) -> bool:
    """Return whether this very statement is the argument of a method of the driver, such as ``execute``."""
    arguments = [frame.f_locals.get("query") for frame in _driver_frames(stack)]
    return any(isinstance(argument, str) and argument == sql for argument in arguments)


def _values_in_reach(frame: FrameType) -> list[object]:
    """Return the local variables, the attributes of ``self``, and the global variables that the function names."""
    local_variables = dict(frame.f_locals)
    attributes = getattr(local_variables.get("self"), "__dict__", {})
    global_values = [frame.f_globals.get(name) for name in frame.f_code.co_names]
    return [*local_variables.values(), *attributes.values(), *global_values]


def _backend_pid(value: Any) -> int | None:
    """Return the backend of a driver's connection, or of a cursor of psycopg2. Any other value is left untouched."""
    classes = {(_package(base.__module__), base.__name__) for base in type(value).__mro__}
    try:
        if ("psycopg2", "cursor") in classes:
            return int(value.connection.get_backend_pid())
        if ("psycopg2", "connection") in classes:
            return int(value.get_backend_pid())
        if ("psycopg", "BaseConnection") in classes:
            return int(value.pgconn.backend_pid)
        if ("asyncpg", "Connection") in classes:
            return int(value.get_server_pid())
        if ("asyncpg", "ConnectionResource") in classes:  # a prepared statement or a cursor
            return _backend_pid(value._connection)  # noqa: SLF001 - there is no public attribute
        if ("pg8000", "CoreConnection") in classes:
            return int.from_bytes(value._backend_key_data[:4])  # noqa: SLF001 - as above
    except Exception:  # noqa: BLE001 - it is closed or still connecting, for which each driver has its own error
        return None
    return None


def _package(module: object) -> str:
    return str(module).partition(".")[0]
