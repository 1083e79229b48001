"""What happens to a call in its middle. A program that shows such a failure brings the function along."""

import contextlib
import itertools
import os
import signal
import sqlite3
import sys
import tempfile
import threading
import types
import warnings
from collections.abc import Awaitable, Callable, Coroutine, Generator, Iterator
from concurrent import futures
from glob import glob
from pathlib import Path
from types import FrameType
from typing import Any

__all__ = ["at_once", "before_statement", "beside_a_copy", "both_halfway", "cancelled", "copied_within", "in_a_copy"]
__all__ += ["in_own_loop", "in_two_threads", "interrupted", "killed", "meanwhile", "python"]
__all__ += ["awaited", "while_read", "while_written"]
Now = Callable[[FrameType, Any], bool]
"""Whether it is now: a function in C has just returned, and this is its caller, and the function."""
ANSWER = types.SimpleNamespace(__name__="wait")
"""Stands for such a function when psycopg has its answer."""


def interrupted(call: Callable[[], object], number: int, function: str = "", by: int = signal.SIGINT) -> bool:
    """Make the call; Ctrl-C, or another signal, arrives when a function of this name, written in C, has returned for
    the time of this number; or any of SQLite's, if none is named. Whether it came so far.
    """
    return signalled(call, returned(number, function), by)


def signalled(call: Callable[[], object], now: Now, by: int) -> bool:
    """Make the call; the signal arrives at this moment, if the call comes so far."""
    try:
        return at_return(call, now, lambda: signal.raise_signal(by))
    except (KeyboardInterrupt, SystemExit):
        return True


def returned(number: int, function: str) -> Now:
    """When a function of this name has returned for the time of this number."""
    numbers = itertools.count(1)

    def now(_caller: FrameType, function_in_c: Any) -> bool:
        of_sqlite = isinstance(getattr(function_in_c, "__self__", None), sqlite3.Connection | sqlite3.Cursor)
        return (function_in_c.__name__ == function if function else of_sqlite) and next(numbers) == number

    return now


def at_return(call: Callable[[], object], now: Now, action: Callable[[], object]) -> bool:
    """Make the call; at this moment, take the action. Whether it came so far."""
    came, waits = False, ("Connection.wait", "AsyncConnection.wait") if "psycopg" in sys.modules else ()

    def profiler(frame: FrameType, event: str, function: object) -> None:
        nonlocal came
        if waits and event == "return" and frame.f_code.co_qualname in waits and not isinstance(function, Awaitable):
            event, function = "c_return", ANSWER
        if event == "c_return" and now(frame, function):
            sys.setprofile(None)
            came = True
            action()

    sys.setprofile(profiler)
    try:
        call()
    finally:
        sys.setprofile(None)
    return came


def in_two_threads(
    call: Callable[[], object],
    number: int,
    other: Callable[[], object],
    function: str,
    other_number: int = 0,
    other_function: str = "",
) -> None:
    """Make the call; when a function of this name, written in C, has returned for the time of this number, another
    thread makes the other one, and may stand still at such a moment, too, until the call is over. If one of them has to
    wait for the other, both go on.
    """
    beside(call, returned(number, function), other, returned(other_number, other_function))


def copied_within(call: Callable[[], object], number: int, other: Callable[[], object], function: str) -> None:
    """The same; the other thread makes a copy of this process, and the copy makes the call."""
    in_two_threads(call, number, lambda: in_a_copy(other), function)


def beside(
    call: Callable[[], object], now: Now, other: Callable[[], object], stop: Now = lambda _caller, _function: False
) -> None:
    """The same at these moments."""
    goes_on, over = threading.Event(), threading.Event()

    def stand_still() -> None:
        goes_on.wait()
        any(over.wait(0.001) for _ in until_quiet())  # if nothing goes on, somebody waits for this thread

    def begin() -> None:
        thread.start()
        for _ in itertools.takewhile(lambda _: thread.is_alive(), until_quiet()):
            thread.join(0.001)
        goes_on.set()

    thread = threading.Thread(target=lambda: at_return(other, stop, stand_still))
    try:
        at_return(call, now, begin)
    finally:
        goes_on.set()
        over.set()
        if thread.ident:
            thread.join()


def at_once(call: Callable[[], object], other: Callable[[], object]) -> None:
    """Make both calls, each in a thread, at full speed: what happens is left to chance."""
    begin, interval = threading.Barrier(2), sys.getswitchinterval()
    thread = threading.Thread(target=lambda: (begin.wait(), other()))
    thread.start()
    sys.setswitchinterval(1e-6)
    begin.wait()
    try:
        call()
    finally:
        thread.join()
        sys.setswitchinterval(interval)


def before_statement(call: Callable[[], object], number: int, other: Callable[[], object]) -> None:
    """Make the call, which opens its connection itself; before its SQL statement of this number, make the other one.

    If it opens files in queue.db or beside it, each opening counts as a statement.
    """
    connect, original, places = sqlite3.connect, sqlite3.Connection, iter(range(1, number + 1))

    def passes(_statement: str) -> None:
        if next(places, 0) == number:
            other()

    def watched(*arguments: Any, **options: Any) -> Any:
        (con := connect(*arguments, **options)).set_trace_callback(passes)
        return con

    class Connection(sqlite3.Connection):  # for whoever makes one without connect
        def __init__(self, *arguments, **options):  # type: ignore[no-untyped-def]  # noqa: ANN002, ANN003, ANN204
            super().__init__(*arguments, **options)
            self.set_trace_callback(passes)

    sqlite3.connect = sqlite3.dbapi2.connect = watched
    sqlite3.Connection = sqlite3.dbapi2.Connection = Connection  # type: ignore[misc]
    where = os.getcwd(), tempfile.gettempdir()
    sys.addaudithook(lambda event, what: passes(event) if event == "open" and is_data(str(what[0]), where) else None)
    try:
        call()
    finally:
        sqlite3.connect = sqlite3.dbapi2.connect = connect
        sqlite3.Connection = sqlite3.dbapi2.Connection = original  # type: ignore[misc]
        list(places)  # an audit hook stays for ever: now this one does nothing any more


def is_data(file: str, where: tuple[str, ...]) -> bool:
    """Whether a program keeps its data there: in queue.db, or in these folders."""
    return "queue.db" in file or (os.path.abspath(file).startswith(where) and not file.endswith((".py", ".pyc")))


def both_halfway(call: Callable[[], object], number: int, other: Callable[[], object], other_number: int) -> None:
    """Make both calls at once, each of which opens its connection itself. The first stands still before its SQL
    statement of this number until the other does so, too, or sleeps; then it goes on to its end, and after it the other
    one. If one of them has to wait for the other, both go on.
    """
    halfway, over = threading.Event(), threading.Event()

    def stop() -> None:
        halfway.set()
        over.wait(3)

    def sleeps(frame: FrameType, event: str, function: Any) -> None:
        in_asyncio = frame.f_code.co_name == "sleep" and frame.f_locals.get("delay")
        if in_asyncio or (event == "c_call" and function.__name__ == "sleep"):
            stop()

    def begin() -> None:
        threading.setprofile(None if other_number else sleeps)
        thread.start()
        halfway.wait(3)

    thread = threading.Thread(target=before_statement, args=(other, other_number, stop))
    before_statement(call, number, begin)
    over.set()
    thread.join()


def while_read(call: Callable[[], object] = lambda: None) -> contextlib.closing[sqlite3.Connection]:
    """Make the call while somebody else reads, who goes on until the end of the context that is returned."""
    other = sqlite3.connect("queue.db", isolation_level=None)
    other.execute("BEGIN")
    other.execute("SELECT count(*) FROM sqlite_master").fetchall()
    call()
    return contextlib.closing(other)


def while_written(call: Callable[[], object], number: int) -> None:
    """Make the call, which opens its connection itself; from its SQL statement of this number on, another writes."""
    with contextlib.closing(sqlite3.connect("queue.db", timeout=0, check_same_thread=False)) as other:
        before_statement(call, number, lambda: other.execute("BEGIN IMMEDIATE"))


def killed(call: Callable[[], object], number: int = 0) -> None:
    """Make the call in a process that is killed before its SQL statement of this number; or after it."""
    in_a_copy(lambda: before_statement(call, number, lambda: signal.raise_signal(signal.SIGKILL)))


def using(before: Any) -> list[Any]:
    """``killed`` and ``both_halfway`` for a server, which has this in the place of ``before_statement``."""
    there = globals() | {"before_statement": before, "__name__": before.__module__}
    return [types.FunctionType(tool.__code__, there, None, tool.__defaults__) for tool in (killed, both_halfway)]


def in_a_copy(call: Callable[[], object]) -> None:
    """Make the call in a copy of this process, which has the same connections."""
    warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning)
    if (process := os.fork()) == 0:
        signal.alarm(100)  # it may wait for ever for a lock that nobody has any more
        try:
            call()
        finally:
            os._exit(0)
    os.waitpid(process, 0)


def beside_a_copy(call: Callable[[], object], other: Callable[[], object]) -> None:
    """Make the call, while a copy of this process makes the other one."""
    at_once(call, lambda: in_a_copy(other))


def packages(folder: str) -> dict[str, str]:
    """How Python finds what lies in this folder, or in this virtual environment: variables for its process."""
    place = next(Path(folder).glob("lib/python*/site-packages"), Path(folder))
    return {"PYTHONPATH": str(place.resolve())} if folder else {}


def python(folder: str) -> Callable[[str], None]:
    """Another Python, with the packages of this folder, or the installed ones. What is returned runs lines there."""
    import subprocess  # noqa: PLC0415 - few programs need it

    serves = "import sys\nfor each in sys.stdin:\n    exec(eval(each))\n    print('done', flush=True)"
    command, environment = [sys.executable, "-c", serves], os.environ | packages(folder)
    pipe = subprocess.PIPE
    process = subprocess.Popen(command, env=environment, stdin=pipe, stdout=pipe, text=True, bufsize=1)  # noqa: S603

    def run(lines: str) -> None:
        print(repr(lines), file=process.stdin)
        while (line := process.stdout.readline()) not in ("done\n", ""):  # type: ignore[union-attr]
            print(line, end="")

    return run


# --- the same for coroutines; each imports asyncio itself, as that takes long, and few need it ------------------------

Task = Callable[[], Coroutine[Any, Any, object]]
HELD = set[Any]()


def in_own_loop(call: Task) -> Callable[[], object]:
    """The coroutine as an ordinary function, which makes it in a thread and an event loop of its own."""
    import asyncio  # noqa: PLC0415 - see above

    return lambda: futures.ThreadPoolExecutor().submit(asyncio.run, call()).result()


async def awaited(tool: Callable[..., object], call: Task, number: int) -> None:
    """Let a tool for ordinary functions make this coroutine, in the running event loop."""
    import asyncio  # noqa: PLC0415 - see above

    loop = asyncio.get_running_loop()
    await asyncio.to_thread(tool, lambda: asyncio.run_coroutine_threadsafe(call(), loop).result(), number)


@types.coroutine
def stepwise(call: Coroutine[Any, Any, Any], look: Callable[[], Awaitable[object]]) -> Generator[Any, Any, Any]:
    """Make the call; ``look`` is awaited each time that it begins to wait, and each time that this is over."""
    step, value = call.send, None
    while True:
        try:
            waits_for = step(value)
        except StopIteration as end:
            return end.value
        try:
            yield from look().__await__()
            value = yield waits_for
            yield from look().__await__()
            yield  # if its task has just been cancelled, it hears it here
            step = call.send
        except BaseException as error:  # noqa: BLE001 - it is for the call
            step, value = call.throw, error


def until_quiet() -> Iterator[None]:
    """Goes on until all other threads and copies of this process sleep, three times in a row. Linux only."""
    quiet, own = 0, f"/{threading.get_native_id()}"
    while quiet < 3:
        yield
        try:
            threads = glob("/proc/self/task/*")
            lists = (Path(each, "children").read_text() for each in threads if os.access(f"{each}/children", os.R_OK))
            copies = [f"/proc/{copy}" for copy in " ".join(lists).split()]
            stats = [Path(each, "stat").read_text() for each in threads + copies if not each.endswith(own)]
        except OSError:  # one has just ended
            stats = ["(thread) ended"]
        quiet = quiet + 1 if all(stat.rpartition(")")[2].split()[0] in "SZ" for stat in stats) else 0


async def settled(*tasks: Any, patience_s: float) -> None:
    """Wait until the tasks are done; or for so long, and then until nothing goes on: they may wait for others."""
    import asyncio  # noqa: PLC0415 - see above

    await asyncio.wait(ends := tasks or [asyncio.get_running_loop().create_future()], timeout=patience_s)
    for _ in until_quiet():
        if not (await asyncio.wait(ends, timeout=0.001))[1]:
            break


def answer_late(loop: Any, pause_s: float) -> None:
    """From now on, an answer arrives only once the tasks wait for it, as from a server that is far away."""
    busy, selector = 0, getattr(loop, "_selector", None)  # uvloop has none

    def select(seconds: float | None) -> Any:
        nonlocal busy
        busy = (busy + 1) % 50 if loop._ready else 0  # noqa: SLF001 - there is no other way
        events: Any = [] if busy else type(loop._selector).select(selector, seconds)  # noqa: SLF001
        threading.Event().wait(pause_s * bool(events and loop._transports))  # noqa: SLF001 - until all of it is there
        return events

    def in_thread(*arguments: Any, **named: Any) -> Any:  # in Python 3.14, nobody waits for a thread that was quick
        answer = type(loop).run_in_executor(loop, *arguments, **named)
        return loop.create_task(sys.modules["asyncio"].wait_for(answer, None)) if answer.done() else answer

    if selector:
        selector.select, loop.run_in_executor = select, in_thread


async def meanwhile(
    call: Task,
    *moments: int,
    other: Task | None = None,
    cancels: bool = False,
    patience_s: float = 0.5,
    scope: Any = None,
) -> int:
    """Make the call in a task; at the first of these moments, another task makes the other one. How many there were.

    1 is when the call begins to wait, 2 when that is over, 3 when it begins to wait once more, and so on.
    """
    import asyncio  # noqa: PLC0415 - see above

    others, numbers = list[Any](), itertools.count(1)

    async def made() -> None:
        nonlocal scope
        with (scope := scope and scope()) or contextlib.suppress(asyncio.CancelledError):
            await stepwise(call(), look)

    async def look() -> None:
        if next(numbers) in moments:
            if other and not others:
                others.append(asyncio.ensure_future(other()))
                await settled(others[0], patience_s=patience_s)
            if cancels:
                for _ in until_quiet():  # no thread does its work before it, or after it, as chance has it
                    threading.Event().wait(0.001)  # the call must not hear of it yet
                (scope or asyncio.current_task()).cancel()  # type: ignore[union-attr]  # there is one

    answer_late(asyncio.get_running_loop(), patience_s / 20)
    await asyncio.ensure_future(made())
    for task in asyncio.all_tasks():  # one that is left must not go as garbage
        HELD.add(task)
        task.add_done_callback(HELD.discard)
    await settled(*others, patience_s=patience_s)  # what was begun may go on
    await asyncio.gather(*others)
    return next(numbers) - 1


async def cancelled(call: Task, *moments: int, **options: Any) -> int:
    """The same, and the task is cancelled at each moment; or its ``scope``, such as ``anyio.CancelScope``."""
    return await meanwhile(call, *moments, cancels=True, **options)
