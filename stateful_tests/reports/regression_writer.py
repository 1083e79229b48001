"""Writes a counterexample as a test: a list of calls, which depends neither on a seed nor on the rules."""

import zlib
from functools import partial
from pathlib import Path

from chaos.sandbox import outside
from model.calls import REOPEN, Call, literal
from model.tables import State
from stateful_tests.execution.sequences import Counterexample

TEMPLATE = '''\
"""Calls that once showed a bug. To run this test, put it in stateful_tests/regressions/."""

from stateful_tests.regressions import {imports}


def test_{function}({program}):
{setup}    # fmt: off
    calls = [
{calls}
    ]
    check_calls({arguments})
'''


def write_regression_test(failure: Counterexample, directory: Path) -> Path:
    """Write the test, and return its path. The name has a checksum, so that no other test is ever replaced."""
    target = failure.target
    function = failure.calls[-1].operation if failure.calls else target.opener
    arguments = [type(target).__name__, target.name, "calls"]
    setup = ""
    if failure.initial is not None:
        arguments.append(f"initial={_state(failure.initial)}")
        setup = f"    model = {type(target).__name__}.model\n"
    source = TEMPLATE.format(
        imports=", ".join(_imports(failure)),
        function=function,
        setup=setup,
        program=target.name,
        calls="\n".join(f"        {_call(call)}," for call in failure.calls),
        arguments=", ".join(arguments),
    )
    file = directory / f"test_{target.name}_{function}_{zlib.crc32(source.encode()):08x}.py"
    outside(partial(_create, file, source))
    return file


def _create(file: Path, source: str) -> None:
    """An existing file has the same test, or the user's edit of it."""
    file.parent.mkdir(parents=True, exist_ok=True)
    if not file.is_file() or not file.stat().st_size:
        file.write_text(source, encoding="utf-8")


def _imports(failure: Counterexample) -> list[str]:
    """Return the names in the order that ruff expects."""
    names = {"REOPEN" if call is REOPEN else "Call" for call in failure.calls} | {type(failure.target).__name__}
    return [*sorted(names, key=lambda name: (not name.isupper(), name)), "check_calls"]


def _call(call: Call) -> str:
    if call is REOPEN:
        return "REOPEN"
    circumstances = {"killed_at": call.killed_at, "made_at": call.made_at}
    named = call.by_name() | {name: value for name, value in circumstances.items() if value is not None}
    arguments = [literal(call.operation), *(f"{name}={literal(value)}" for name, value in named.items())]
    return f"Call.of({', '.join(arguments)})"


def _state(state: State) -> str:
    tables = []
    for name, rows in state._asdict().items():
        texts = [f"model.{type(row).__name__}{literal(tuple(row))}," for row in rows]
        tables.append(f"{name}=({' '.join(texts)})")
    return f"model.State({', '.join(tables)})"
