"""``fencepost try MODULE:CLASS``: a draft of the file that ``fencepost gate`` needs, and what the class answers."""

import argparse
import inspect
import keyword
import pkgutil
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, ForwardRef, cast

from fencepost.cli.in_process import guarded
from fencepost.engine.context import Explored
from fencepost.engine.inferred import Undisturbed
from fencepost.errors import ConfigError, Violation
from fencepost.report.answers import table
from fencepost.reproducer.inliner import can_be_written
from fencepost.target.arguments import BY_TYPE, of_type
from fencepost.target.functions import signature_of
from fencepost.target.loader import load
from fencepost.target.operations import NOT_CALLED
from fencepost.text import one_line, printable_lines

PLACES = ("path", "file", "dir", "folder", "db", "location", "url")
"""How the parameter is named that says where the data is kept: one of these is in it."""
CAN_BE_NAMED = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.KEYWORD_ONLY)
AT_ONCE = {"block": False, "blocking": False, "wait": False, "timeout": 0}
"""Arguments with which a call does not wait for others."""
ITEMS = {
    "__setitem__": "def put(it, key: str, value: str): it[key] = value",
    "__getitem__": "def get(it, key: str): return it[key]",
    "__delitem__": "def remove(it, key: str): del it[key]",
    "__len__": "def size(it): return len(it)",
}
"""What a class does by brackets."""


def run(options: argparse.Namespace, _more: list[str]) -> int:
    with guarded(options.policy):
        return _draft(options)


def _draft(options: argparse.Namespace) -> int:
    kind, left_out, answers = _found(options.name), dict[str, str](), list[str]()
    path = Path(f"check_{kind.__name__.lower()}.py")
    if path.exists():
        raise ConfigError(f"{path} is there already")
    functions = dict(_functions(kind, left_out))
    head = [f"from {kind.__module__.partition('._')[0]} import {kind.__name__}", "", "", _open(kind)]
    while functions:
        path.write_text("\n".join([*head, *functions.values(), ""]), encoding="utf-8")
        try:
            answers = _answers(path)
            break
        except ConfigError as error:
            path.unlink()
            line, _, why = str(error).removeprefix(f"{path}:").partition(": ")
            if not line.isdecimal() or int(line) <= len(head):
                raise
            useless = [*functions][int(line) - len(head) - 1]
            left_out[useless] = why.removeprefix(f"{useless} ")
            del functions[useless]
    else:
        raise ConfigError(f"{options.name}: nothing is left: {'; '.join(map(': '.join, left_out.items()))}")
    print(f"{path}:", "", path.read_text(encoding="utf-8"), sep="\n")
    if left_out:
        print("left out:", *(one_line(f"  {name}: {why}") for name, why in left_out.items()), "", sep="\n")
    print("while nobody disturbs it, it answers:", *printable_lines(answers), "", sep="\n")
    print(f"Take out what nobody uses, correct the examples, and run: fencepost gate {path}")
    return 0


def _found(name: str) -> type:
    sys.path.insert(0, "")
    try:
        found = pkgutil.resolve_name(name)
    except (ImportError, AttributeError, ValueError) as error:
        raise ConfigError(str(error)) from None
    if not inspect.isclass(found):
        raise ConfigError(f"{name} is no class: write it as MODULE:CLASS, such as diskcache:Cache")
    return found


def _open(kind: type) -> str:
    """The line that makes an object of the class."""
    parameters = [each for each in signature_of(kind).parameters.values() if each.kind <= each.KEYWORD_ONLY]
    needed = [each for each in parameters if each.default is each.empty and each.kind != each.VAR_POSITIONAL]
    named = [each for place in PLACES for each in parameters if place in each.name.lower()]
    if not (where := [*named, *needed, *(each for each in parameters if each.kind == each.VAR_POSITIONAL)][:1]):
        raise ConfigError(f"{kind.__name__}{signature_of(kind)} has no parameter for a path")
    given = [f"{each.name}={_example(each)[0]!r}" for each in needed if each not in where]
    place = "path" if where == parameters[:1] else f"{where[0].name}=path"
    return f"def open(path): return {kind.__name__}({', '.join([place, *given])})"


def _functions(kind: type, left_out: dict[str, str]) -> Iterator[tuple[str, str]]:
    """A function for each method that can be called."""
    yield from ((line[4 : line.index("(")], line) for name, line in ITEMS.items() if hasattr(kind, name))
    for name in dict.fromkeys(name for base in reversed(kind.__mro__[:-1]) for name in vars(base)):
        method = inspect.getattr_static(kind, name)
        if name.startswith("_") or name in NOT_CALLED or keyword.iskeyword(name) or not inspect.isfunction(method):
            continue
        if inspect.iscoroutinefunction(method):
            left_out[name] = "a coroutine"
            continue
        _, *parameters = signature_of(method).parameters.values()
        needed = [each for each in parameters if each.default is each.empty and each.kind in CAN_BE_NAMED]
        examples = {each.name: _example(each) for each in needed}
        if lacking := [each for each, several in examples.items() if not several]:
            left_out[name] = f"no example of {lacking[0]}"
            continue
        at_once = [f"{each.name}={AT_ONCE[each.name]!r}" for each in parameters if each.name in AT_ONCE]
        given = [f"{each.name}=" * (each.kind == each.KEYWORD_ONLY) + each.name for each in needed]
        own = ", ".join(["it", *(f"{each}={several!r}" for each, several in examples.items())])
        yield name, f"def {name}({own}): return it.{name}({', '.join([*given, *at_once])})"


def _example(parameter: inspect.Parameter) -> tuple[Any, ...]:
    """Examples that can be written down; none if the type says too little."""
    known = {each.__name__: each for each in BY_TYPE}
    kind = known.get(str(parameter.annotation), parameter.annotation)
    found = BY_TYPE[str] if kind is parameter.empty or isinstance(kind, str | ForwardRef) else of_type(kind)
    return tuple(filter(can_be_written, found))


def _answers(path: Path) -> list[str]:
    explored = Explored(load(path.absolute()))
    model = cast(Undisturbed, explored.system.model)
    try:
        answers = [*table(explored)]
        model.complain()
    except Violation as wrong:
        raise ConfigError(wrong.headline) from None
    finally:
        model.quiet.end()
    return answers
