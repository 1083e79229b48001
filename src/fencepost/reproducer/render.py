"""Tells calls as plain Python on the library under test: the body of each function, with the arguments put in.

So a failure is a program that can be pasted and run; ``alone`` makes one of it that does not need Fencepost.
"""

import ast
import contextlib
import inspect
import sys
import traceback
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.model.base import INDETERMINATE, LOCKED, Call, Operation, Raised, Ticket
from fencepost.notices import post_internal_error
from fencepost.program import effects, event_loops, network, tools
from fencepost.reproducer.dependencies import of_subject
from fencepost.reproducer.inliner import Name, called, can_be_written, inlined, names_in, returns_nothing
from fencepost.reproducer.literals import source_of
from fencepost.reproducer.standalone import standalone
from fencepost.target.functions import bindings, function_of
from fencepost.text import shorten

FILE = "queue.db"
IN_THREADS = (tools.in_two_threads, tools.at_once, tools.copied_within, tools.beside_a_copy)
IN_A_COPY = (tools.in_a_copy, tools.copied_within, tools.beside_a_copy)
BREAK = (network.disconnected, network.unanswered)
GIVES_UP = "psycopg.connect({!r}, autocommit=True).execute('ALTER DATABASE queue SET lock_timeout = 1000')"
"""As in a check, nobody waits for ever for a lock of PostgreSQL."""
SESSIONS = "SELECT state, query FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()"
LEFT = {
    "a task is left": "*asyncio.all_tasks() - {asyncio.current_task()}",
    "a thread is left": "*threading.enumerate()",
    "a session is left on the server": f"psycopg.connect('postgresql:///queue').execute({SESSIONS!r}).fetchall()",
}
"""The last remark, if something goes on when all handles are closed, and what shows it."""


class Cut(NamedTuple):
    """A call on the first handle, in which ``tool``, a function of ``tools``, does something at the moment ``number``.

    ``others``: the calls that are made at that moment. ``more``: further arguments of the tool.
    """

    tool: Callable[..., object]
    number: int | str
    done: Operation
    others: Sequence[Operation] = ()
    more: Sequence[str] = ()

    @property
    def calls(self) -> Sequence[Operation]:
        """All that were made, the one that was cut last."""
        return (*self.others, self.done)


class Cancelled(Call):
    """A call whose task is cancelled at these ``moments``, whatever else happens to it."""

    moments, patience_s = tuple[int, ...](), 0.0
    came: Any  # how often it came there, in this process and in its copies


Step = Operation | Cut | str
"""A call that was made; one that something happened to; or a remark."""


class _Setting(NamedTuple):
    """What a program must know of its check file. It is kept here: any name in the file may be the user's own."""

    storage: Any = None
    plain: bool = False


_settings: dict[object, _Setting] = {}


def introduce(subject: Any, storage: Any, *, plain: bool) -> None:
    """Say where this check file keeps its state, and whether it does without a model."""
    _settings[subject] = _Setting(storage, plain)


def _setting(subject: Any) -> _Setting:
    return _settings.get(subject, _Setting())


def program(
    subject: Any, story: Iterable[Step], handles: int = 1, last: Sequence[str] = (), *, prints: bool = False
) -> list[str]:
    """The lines of a program that opens at least so many handles and takes these steps; a remark becomes a comment.

    ``last``: lines at its end, which may call functions of the subject. ``prints``: it prints what its last call
    returns.
    """
    steps = list(story)
    try:
        return _program(subject, steps, handles, last, prints=prints)
    except Exception as error:  # noqa: BLE001 - a finding must not get lost because it cannot be printed
        post_internal_error(error, "while writing a reproducer")
        return [
            "# Fencepost could not write a reproducer. The steps were:",
            *(f"# {it}" for _, it in lanes(subject, steps)),
        ]


def _program(subject: Any, steps: list[Step], handles: int, last: Sequence[str], *, prints: bool) -> list[str]:
    opened = range(max([handles, *(handle + 1 for handle, _ in lanes(subject, steps))]))
    lines = [line for handle in opened for line in opening(subject, handle)]
    begins, again, cuts = len(lines), _again(subject), [step for step in steps if isinstance(step, Cut)]
    lines += getattr(_setting(subject).storage, "prepared", ())
    shown = {
        each for step in steps if isinstance(step, Operation) for each in step.call.arguments if type(each) is Ticket
    }
    for number, step in enumerate(steps, 1):
        made = _step(subject, step, shows=number == len(steps) and not last)
        if number == 1 and made[: len(again)] == again:  # it is open already
            del made[: len(again)]
        lines += again if step == "and now:" and _awaits(again) else []
        tickets = [done.call.ticket for done in getattr(step, "calls", ()) if done.call.ticket in shown]
        for line in made:
            lines += [line, *(f"    global {each}" for each in tickets if line.endswith(("call():", "other():")))]
    lines = printing(lines) if prints and not last else lines
    if _awaits(lines):
        looks = ["await asyncio.sleep(0.5)", f"print({left})"] if steps and (left := LEFT.get(str(steps[-1]))) else []
        lines = ["    nonlocal q" if line == "    global q" else line for line in lines]
        lines = [*_function("main", [*_until_closed(subject, lines, begins, opened), *looks]), "asyncio.run(main())"]
    lines += printing([*last]) if prints else last
    if where(subject).startswith("postgres") and any(cut.others or "while" in cut.tool.__name__ for cut in cuts):
        lines.insert(0, GIVES_UP.format(where(subject)))
    return _with_imports(subject, lines, *(_tool(subject, cut) for cut in cuts))


def opened_at_once(subject: Any, one: Operation, other: Operation) -> list[str]:
    """Two programs begin at the same time, and each makes its first call."""
    call, second = (_call(subject, Operation(done.call._replace(ticket=None), done.result)) for done in (one, other))
    lines = [*_apart(subject, "other", second, 0), *_apart(subject, "call", call, 0)]
    return _with_imports(subject, [*lines, "at_once(call, other)  # it needs luck"], tools.at_once)


def _with_imports(subject: Any, lines: list[str], *more: Any) -> list[str]:
    if getattr(subject, "EFFECTS", None):
        lines = ["stub_effects(EFFECTS)", *lines]
    names = names_in(ast.parse("\n".join(lines)))
    used: Any = filter(
        None, [*more, effects.stub_effects, event_loops.in_own_loop, event_loops.awaited, tools.cancelled]
    )
    there = {tool.__name__: _home(tool) for tool in used}
    imported = [f"from {module} import {name}" for name, module in there.items() if name in names]
    return [*imported, *of_subject(subject, lines), *lines]


def _home(tool: Any) -> str:
    return str(tool.__module__) if tool.__module__.endswith(("network", "postgres", "effects")) else "fencepost"


def with_versions(
    versions: Sequence[str], subject: Any, story: Iterable[Step], *, last: Sequence[str] = (), prints: bool = False
) -> list[str]:
    """The same, where each handle belongs to another Python, which has one of these versions."""
    names, steps = ("old", "new"), [step for step in story if isinstance(step, Operation)]
    made, begins = list[tuple[int, list[str]]](), list[str]()
    for number, step in enumerate(steps, 1):
        shows = number == len(steps) and not last
        made.append((step.client, printing(_step(subject, step._replace(client=0), shows=shows))))
    for handle in sorted({step.client for step in steps}):
        lines = [*opening(subject, 0), *(line for each, lines in made if each == handle for line in lines)]
        stubs = ["import fencepost.program.effects", "fencepost.program.effects.stub_effects(EFFECTS)"]
        stubs = stubs if getattr(subject, "EFFECTS", None) else []
        begin = [*of_subject(subject, [*stubs, *lines]), *stubs, *opening(subject, 0)]
        begins += [f"{names[handle]} = python({versions[handle]!r})", *_there(names[handle], begin)]
    calls = [line for handle, lines in made for line in _there(names[handle], lines)]
    last = printing([*last]) if prints else last
    return ["from fencepost import python", *of_subject(subject, last), *begins, *calls, *last]


def _there(python: str, lines: Sequence[str]) -> list[str]:
    """These lines, run by another Python."""
    return [f'{python}("""', *(line.replace("\\", r"\\").replace('"""', r"\"\"\"") for line in lines), '""")']


def printing(program: list[str]) -> list[str]:
    """The program, which prints what its last call returns."""
    code, _, reply = program[-1].partition("  # ") if program else ("", "", "")
    with contextlib.suppress(SyntaxError):
        match ast.parse(code).body:
            case [ast.Assign(targets=[target])] if not reply.startswith("raises"):
                return [*program, f"print({ast.unparse(target)})"]
            case [ast.Expr()] if reply and not reply.startswith("raises"):
                return [*program[:-1], f"print({code})  # {reply}"]
    return program


alone = standalone  # TRANSITIONAL


def _step(subject: Any, step: Step, *, shows: bool = False) -> list[str]:
    """``shows``: what it does is what the program shows, an error too. After any other error, the program goes on."""
    if isinstance(step, str):
        return [f"# {shorten(step, 100)}"]
    if isinstance(step, Cut):
        return _cut(subject, step, shows=shows)
    lines = _call(subject, step, shows=shows)
    return _suppressed(lines) if isinstance(step.result, Raised) and not shows else lines


def _suppressed(lines: Iterable[str]) -> list[str]:
    return ["with contextlib.suppress(Exception):", *_indented(lines)]


def _cut(subject: Any, cut: Cut, *, shows: bool) -> list[str]:
    """The call as a function, so that the tool can make it."""
    if not (tool := _tool(subject, cut)):
        return _step(subject, cut.done, shows=shows)
    opened, again, call = opening(subject, 0), _again(subject), _call(subject, cut.done)
    others = [line for other in cut.others for line in _printed(subject, other)]
    if inspect.iscoroutinefunction(tool):
        lines = [*again, *_function("other", others), *_function("call", printing(call))]
        options = "".join(f", {each}" for each in [*["other=other"] * bool(others), *cut.more])
        return [*lines, f"await {tool.__name__}(call, {cut.number}{options})"]
    arguments = ["call", *([str(cut.number)] if cut.number else []), *(["other"] if cut.others else []), *cut.more]
    made = [f"{tool.__name__}({', '.join(arguments)})"]
    if cut.tool is tools.while_written:  # it opens the handle, and that one goes on
        again, call = again[: -len(opened)], ["global q", *opened, *call]
    if cut.tool in (tools.while_written, *BREAK) and _awaits(call):
        made = [f"await awaited({tool.__name__}, {', '.join(arguments)})"]
    if goes_on := isinstance(cut.done.result, Raised) and not shows:
        made = _suppressed(made)
    if cut.tool is tools.while_read:  # on an open connection, as another one may be refused
        return [*again, f"with {'contextlib.suppress(Exception), ' * goes_on}while_read():", *_indented(printing(call))]
    if hasattr(subject, "forked") and cut.tool in IN_A_COPY:
        forked = _call(subject, Operation(Call("forked"), None))
        others, call = ([*forked, *others], call) if others else ([], [*forked, *call])
    if cut.tool in (tools.while_written, tools.interrupted, tools.in_a_copy, *BREAK, *IN_THREADS):
        lines = [*again, *_function("other", others), *_function("call", printing(call) if others or shows else call)]
        return [*lines, *made, *(again if cut.tool in BREAK and not shows else [])]
    in_a_thread = cut.tool is tools.both_halfway or _awaits(others)
    lines = _apart(subject, "other", others, 1) if in_a_thread else _function("other", others)
    lines += [*_apart(subject, "call", printing(call), 0), *made]
    return [*_closed(subject), *lines, *opened] if cut.tool is tools.killed else lines  # no open handle is copied


def _printed(subject: Any, done: Operation) -> list[str]:
    """A call in the middle of another one, which must not get its error."""
    lines, prints = printing(_call(subject, done)), ["except Exception as error:", "    print(repr(error))"]
    return ["try:", *_indented(lines), *prints] if isinstance(done.result, Raised) else lines


def _tool(subject: Any, cut: Cut) -> Callable[..., object] | None:
    """What does it on the storage of this subject; None if nothing happens there."""
    return cut.tool if where(subject) == FILE else getattr(_setting(subject).storage.tools, cut.tool.__name__, cut.tool)


def _again(subject: Any) -> list[str]:
    """A new first handle, as in the check: a used one may wait less often, or see more."""
    return [*_closed(subject), *opened] if _awaits(opened := opening(subject, 0)) else opened


def opening(subject: Any, handle: int) -> list[str]:
    """The lines that open the handle of this number."""
    return inlined(function_of(subject, "open"), [where(subject)], result=_name(handle))


def where(subject: Any) -> str:
    """What the system opens."""
    return str(getattr(_setting(subject).storage, "name", FILE))


def _function(name: str, body: list[str]) -> list[str]:
    return [f"{'async ' * _awaits(body)}def {name}():", *_indented(body)] if body else []


def _until_closed(subject: Any, lines: list[str], begins: int, handles: Iterable[int]) -> list[str]:
    """In a coroutine: some connections keep the program from ending until they are closed."""
    closed = [line for handle in handles for line in _closed(subject, handle)]
    if not (_awaits(lines) and lines[begins:] and closed):
        return lines
    return [*lines[:begins], "try:", *_indented(lines[begins:]), "finally:", *_indented(closed)]


def _apart(subject: Any, name: str, lines: list[str], handle: int) -> list[str]:
    """A function that opens its handle itself, for the tools that know nothing of coroutines."""
    body = _until_closed(subject, [*(opened := opening(subject, handle)), *lines], len(opened), [handle])
    return ["@in_own_loop"] * _awaits(body) + _function(name, body)


def _indented(lines: Iterable[str]) -> list[str]:
    return [f"    {line}" for line in lines]


def _awaits(lines: Iterable[str]) -> bool:
    """Whether they can only stand in a coroutine."""
    return any(isinstance(node, ast.Await | ast.AsyncWith) for node in ast.walk(ast.parse("\n".join(lines))))


def _closed(subject: Any, handle: int = 0) -> list[str]:
    if "close" in bindings(subject):
        return inlined(function_of(subject, "close"), [Name(_name(handle))])
    return [line.format(_name(handle)) for line in [getattr(subject.close, "program", "{}.close()")] if line]


def lanes(subject: Any, story: Iterable[Step]) -> Iterator[tuple[int, str]]:
    """Each call with the number of its handle, and each remark with -1."""
    for step in story:
        for each in step.calls if isinstance(step, Cut) else [step]:
            yield (-1, each) if isinstance(each, str) else (each.client, told(subject, each))


def told(subject: Any, step: Step) -> str:
    """The step in one line, a call with its reply: the last that the library is asked."""
    try:
        return _step(subject, step, shows=True)[-1].strip()
    except Exception as error:  # noqa: BLE001 - as in ``program``
        post_internal_error(error, "while writing a call")
        done = step.done if isinstance(step, Cut) else step
        return done if isinstance(done, str) else f"{done.call}  # {replied(done.result)}"


def _call(subject: Any, done: Operation, *, shows: bool = False) -> list[str]:
    """With ``shows``, a function that returns None is called, not inlined: its last line could show a value."""
    call, reply = done.call, done.result
    if isinstance(call, Cancelled) and reply == INDETERMINATE:
        task = _function("task", _suppressed(_call(subject, done._replace(call=Call(*call)))))
        arguments = [*map(str, call.moments), *["scope=anyio.CancelScope"] * ("anyio" in sys.modules)]
        return [*task, f"await cancelled(task, {', '.join(arguments)})"]
    if call.function == "close":
        return _closed(subject)
    if call.function == "wait":
        return [f"time.sleep({call.arguments[0]})"]
    function = function_of(subject, call.function)
    values = [Name(_name(done.client)), *(_argument(subject, each) for each in call.arguments)]
    if reply is None and returns_nothing(function):
        return [f"{called(function, values)}  # None"] if shows else inlined(function, values)
    ticket = None if reply is None else call.ticket
    whole = ticket and _setting(subject).plain  # without a model, all that it returns is the ticket
    lines = inlined(function, values, result=repr(ticket)) if whole else inlined(function, values, ticket=ticket)
    busy = getattr(_setting(subject).storage, "busy", LOCKED.error)
    lines[-1] += f"  # {'got ' if call.ticket else ''}{f'raises {busy}' if reply == LOCKED else replied(reply)}"
    return lines


def _argument(subject: Any, value: object) -> object:
    """The value itself if its ``repr`` is a literal; otherwise an expression for it."""
    if isinstance(value, Ticket):
        return Name(value)
    return value if can_be_written(value) else Name(source_of(subject, value))


def replied(reply: object) -> str:
    """The reply, as the comment behind a call says it."""
    return f"raises {reply.error}{reply.message and f': {reply.message}'}" if isinstance(reply, Raised) else repr(reply)


def mistake(subject: Any, error: BaseException) -> str:
    """Which line of the subject's file is a mistake that shows at once, such as a wrong name; empty if none is.

    None where a value was expected is not one: that may come of a race.
    """
    *_, last = traceback.extract_tb(error.__traceback__)
    here = last.filename == subject.__file__ and not (last.line or "").startswith("raise")
    shows = isinstance(error, NameError | ImportError | AttributeError | TypeError) and "NoneType" not in str(error)
    return f"{Path(last.filename).name}:{last.lineno}: {type(error).__name__}: {error}" if here and shows else ""


def _name(handle: int) -> str:
    return "q" if handle == 0 else f"q{handle + 1}"
