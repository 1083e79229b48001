"""Tells calls as plain Python on the library under test: the body of each function, with the arguments put in.

So a failure is a program that can be pasted and run; ``alone`` makes one of it that does not need Fencepost.
"""

import ast
import contextlib
import inspect
import sys
import traceback
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import takewhile
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.model.base import LOCKED, Call, Done, Raised, Ticket
from fencepost.program import network, tools
from fencepost.program.inline import Name, called, inlined, names_in, parameters, returns_nothing
from fencepost.program.needs import brought, of_subject

FILE = "queue.db"
IMPORTS = {network: "from fencepost.program.network import ", tools: "from fencepost import "}
"""How a program imports what is in these modules."""
IN_THREADS = (tools.in_two_threads, tools.at_once, tools.copied_within, tools.beside_a_copy)
IN_A_COPY = (tools.in_a_copy, tools.copied_within, tools.beside_a_copy)
ON_OPEN_CONNECTION = (tools.interrupted, tools.in_a_copy, network.disconnected, network.unanswered, *IN_THREADS)
"""Tools for which the call does not open its connection itself: another one may be refused, or would be none."""
IN_WORDS: Mapping[Callable[..., object], str] = {
    tools.interrupted: "Ctrl-C arrives in this call, as {1} returns for time {0}",
    tools.before_statement: "before statement {0} of the last of these calls",
    tools.both_halfway: "before statement {0} of the last of these calls, while the first one is half done",
    tools.while_read: "somebody else reads during this call",
    tools.while_written: "somebody else writes from statement {0} of this call on",
    tools.killed: "the process is killed in this call, before statement {0}",
    tools.in_a_copy: "a copy of this process makes this call, and ends",
}
"""What the tools do, for a storage that they cannot open; 0 is the end of the call."""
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
    done: Done
    others: Sequence[Done] = ()
    more: Sequence[str] = ()

    @property
    def calls(self) -> Sequence[Done]:
        """All that were made, the one that was cut last."""
        return (*self.others, self.done)


Step = Done | Cut | str
"""A call that was made; one that something happened to; or a remark."""


def program(
    subject: Any, story: Iterable[Step], handles: int = 1, last: Sequence[str] = (), *, prints: bool = False
) -> list[str]:
    """The lines of a program that opens at least so many handles and takes these steps; a remark becomes a comment.

    ``last``: lines at its end, which may call functions of the subject. ``prints``: it prints what its last call
    returns.
    """
    steps = list(story)
    opened = range(max([handles, *(handle + 1 for handle, _ in lanes(subject, steps))]))
    lines = [line for handle in opened for line in opening(subject, handle)]
    begins, first = len(lines), opening(subject, 0)
    lines += getattr(getattr(subject, "STORAGE", None), "prepared", ())
    for number, step in enumerate(steps, 1):
        shows = number == len(steps) and not last
        made = _step(subject, step, shows=shows)
        if number == 1 and made[: len(first)] == first:  # it is open already
            del made[: len(first)]
        fresh = step == "and now:" or inspect.iscoroutinefunction(getattr(step, "tool", None))
        if fresh and number > 1 and _awaits(first):  # as in the check: a used one may wait less often, or see more
            lines += [*_closed(subject), *first]
        lines += made
    lines = [*(printing(lines) if prints and not last else lines)]
    if _awaits(lines):
        looks = ["await asyncio.sleep(0.5)", f"print({LEFT[left]})"] if (left := str(steps[-1])) in LEFT else []
        lines = [*_function("main", [*_until_closed(subject, lines, begins, opened), *looks]), "asyncio.run(main())"]
    lines += printing([*last]) if prints else last
    names = names_in(ast.parse("\n".join(lines)))
    used = [*(_tool(subject, step) for step in steps if isinstance(step, Cut)), tools.in_own_loop]
    there = [tool for tool in used if tool and tool.__name__ in names]
    imported = [IMPORTS[sys.modules[tool.__module__]] + tool.__name__ for tool in there]
    return [*dict.fromkeys(imported), *of_subject(subject, lines), *lines]


def with_versions(
    versions: Sequence[str], subject: Any, story: Iterable[Step], *, last: Sequence[str] = (), prints: bool = False
) -> list[str]:
    """The same, where each handle belongs to another Python, which has one of these versions."""
    names, steps = ("old", "new"), [step for step in story if isinstance(step, Done)]
    made, begins = list[tuple[int, list[str]]](), list[str]()
    for number, step in enumerate(steps, 1):
        shows = number == len(steps) and not last
        made.append((step.handle, printing(_step(subject, step._replace(handle=0), shows=shows))))
    for handle in sorted({step.handle for step in steps}):
        lines = [*opening(subject, 0), *(line for each, lines in made if each == handle for line in lines)]
        begin = [*of_subject(subject, lines), *opening(subject, 0)]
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


def alone(program: Sequence[str]) -> list[str]:
    """The program for somebody who has no Fencepost: it brings along the tools that it would import."""
    ours = {start + name: module for module, start in IMPORTS.items() for name in vars(module)}
    modules = [tools, network] if network in map(ours.get, program) else [tools]
    lines = brought(modules, [line.split()[-1] for line in program if line in ours])
    own = [line for line in program if line not in ours]
    imports = [*takewhile(lambda line: line.startswith(("import ", "from ")), own)]
    return [*(line for line in imports if line not in lines), *lines, *own[len(imports) :]]


def _step(subject: Any, step: Step, *, shows: bool = False) -> list[str]:
    """``shows``: what it does is what the program shows, an error too. After any other error, the program goes on."""
    if isinstance(step, str):
        return [f"# {' '.join(step.split())[:100]}"]
    if isinstance(step, Cut):
        return _cut(subject, step, shows=shows)
    lines = _call(subject, step, shows=shows)
    return _suppressed(lines) if isinstance(step.reply, Raised) and not shows else lines


def _suppressed(lines: Iterable[str]) -> list[str]:
    return ["with contextlib.suppress(Exception):", *_indented(lines)]


def _cut(subject: Any, cut: Cut, *, shows: bool) -> list[str]:
    """The call as a function, so that the tool can make it; where there is no tool, words say it."""
    tool, others = _tool(subject, cut), [line for other in cut.others for line in _call(subject, other)]
    if inspect.iscoroutinefunction(tool):
        lines = [*_function("other", printing(others)), *_function("call", printing(_call(subject, cut.done)))]
        options = "".join(f", {each}" for each in [*["other=other"] * bool(others), *cut.more])
        return [*lines, f"await {tool.__name__}(call, {cut.number}{options})"]
    if not tool:
        return [f"# {IN_WORDS[cut.tool].format(cut.number, *cut.more)}:", *others, *_call(subject, cut.done)]
    opened, call, begins = opening(subject, 0), _call(subject, cut.done), 0
    arguments = ["call", *([str(cut.number)] if cut.number else []), *(["other"] if cut.others else []), *cut.more]
    made = [f"{tool.__name__}({', '.join(arguments)})"]
    if goes_on := isinstance(cut.done.reply, Raised) and not shows:
        made = _suppressed(made)
    if cut.tool is tools.while_read:  # on an open connection, as another one may be refused
        return [*opened, f"with {'contextlib.suppress(Exception), ' * goes_on}while_read():", *_indented(call)]
    if hasattr(subject, "forked") and cut.tool in IN_A_COPY:
        forked = _call(subject, Done(Call("forked"), None))
        others, call = ([*forked, *others], call) if others else ([], [*forked, *call])
    if cut.tool in IN_THREADS:
        return [*opened, *_function("other", printing(others)), *_function("call", printing(call)), *made]
    if cut.tool in ON_OPEN_CONNECTION:
        return [*opened, *_function("call", call), *made]
    if cut.tool is tools.both_halfway or _awaits(others):  # the others are made in a thread
        begins = len(opening(subject, 1))
        others = [*opening(subject, 1), *others]
    lines = [
        *_alone("other", _until_closed(subject, printing(others), begins, [1])),
        *_alone("call", _until_closed(subject, printing([*opened, *call]), len(opened), [0])),
        *made,
    ]
    if cut.tool is tools.killed:  # no process is copied while it has an open connection
        return [*_closed(subject), *lines, *opened]
    return lines


def _tool(subject: Any, cut: Cut) -> Callable[..., object] | None:
    """What does it on the storage of this subject; None if nothing can."""
    if where(subject) == FILE or cut.tool not in IN_WORDS:
        return cut.tool
    found: Callable[..., object] | None = getattr(subject.STORAGE, "tools", {}).get(cut.tool)
    return found


def opening(subject: Any, handle: int) -> list[str]:
    """The lines that open the handle of this number."""
    path, *_ = parameters(subject.open)
    return inlined(subject.open, {path: where(subject)}, result=_name(handle))


def where(subject: Any) -> str:
    """What the system opens."""
    return str(getattr(getattr(subject, "STORAGE", None), "name", FILE))


def _function(name: str, body: list[str]) -> list[str]:
    return [f"{'async ' * _awaits(body)}def {name}():", *_indented(body)] if body else []


def _until_closed(subject: Any, lines: list[str], begins: int, handles: Iterable[int]) -> list[str]:
    """In a coroutine: some connections keep the program from ending until they are closed."""
    closed = [line for handle in handles for line in _closed(subject, handle)]
    if not (_awaits(lines) and lines[begins:] and closed):
        return lines
    return [*lines[:begins], "try:", *_indented(lines[begins:]), "finally:", *_indented(closed)]


def _alone(name: str, body: list[str]) -> list[str]:
    """A function for the tools that know nothing of coroutines."""
    return ["@in_own_loop"] * _awaits(body) + _function(name, body)


def _indented(lines: Iterable[str]) -> list[str]:
    return [f"    {line}" for line in lines]


def _awaits(lines: Iterable[str]) -> bool:
    """Whether they can only stand in a coroutine."""
    return any(isinstance(node, ast.Await | ast.AsyncWith) for node in ast.walk(ast.parse("\n".join(lines))))


def _closed(subject: Any, handle: int = 0) -> list[str]:
    own = inspect.isfunction(subject.close) and subject.close.__name__ == "close"
    if own:
        return inlined(subject.close, dict.fromkeys(parameters(subject.close), Name(_name(handle))))
    return [line.format(_name(handle)) for line in [getattr(subject.close, "program", "{}.close()")] if line]


def lanes(subject: Any, story: Iterable[Step]) -> Iterator[tuple[int, str]]:
    """Each call with the number of its handle, and each remark with -1."""
    for step in story:
        if isinstance(step, str):
            yield -1, step
        else:
            for done in (step,) if isinstance(step, Done) else step.calls:
                yield done.handle, told(subject, done)


def told(subject: Any, step: Step) -> str:
    """The step in one line, a call with its reply: the last that the library is asked."""
    return _step(subject, step, shows=True)[-1].strip()


def _call(subject: Any, done: Done, *, shows: bool = False) -> list[str]:
    """``shows``: the reply matters. So a function that returns nothing is called itself, as its last line may return
    something.
    """
    call, reply = done.call, done.reply
    if call.function == "close":
        return _closed(subject)
    if call.function == "wait":
        return [f"time.sleep({call.arguments[0]})"]
    function = getattr(subject, call.function)
    arguments = [Name(each) if isinstance(each, Ticket) else each for each in call.arguments]
    values = dict(zip(parameters(function), (Name(_name(done.handle)), *arguments), strict=False))
    if reply is None and returns_nothing(function):
        return [f"{called(function, values)}  # None"] if shows else inlined(function, values)
    ticket = None if reply is None else call.ticket
    if getattr(subject, "PLAIN", False):
        lines = inlined(function, values, result=f"t{ticket.number}" if ticket else "")
    else:
        lines = inlined(function, values, ticket=ticket)
    busy = getattr(getattr(subject, "STORAGE", None), "busy", LOCKED.error)
    lines[-1] += f"  # {'got ' if call.ticket else ''}{f'raises {busy}' if reply == LOCKED else replied(reply)}"
    return lines


def replied(reply: object) -> str:
    """The reply, as the comment behind a call says it."""
    return f"raises {reply.error}{reply.message and f': {reply.message}'}" if isinstance(reply, Raised) else repr(reply)


def line_of(function: Any) -> str:
    """Where it is defined."""
    return f"{Path(function.__code__.co_filename).name}:{function.__code__.co_firstlineno}"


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
