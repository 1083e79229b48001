"""Writes a mismatch or a broken guarantee as a plain test, which depends neither on a seed nor on the rules."""

import builtins
import textwrap
import zlib
from collections.abc import Iterator
from enum import Enum
from pathlib import Path

from model.calls import REOPEN, Call, literal
from model.tables import State
from stateful_tests.transcript import Step, Transcript
from stateful_tests.violations import Violation

LINE_LENGTH = 120  # as in pyproject.toml
HELPERS = ("answers_to", "run_sql")  # the calls that are not functions of the program

TEMPLATE = '''\
"""Calls in which a program once differed from its model. To run this test, put it in stateful_tests/regressions/."""

{imports}


def test_{function}_matches_the_model({program}, path):
    con = {program}.{opener}(str(path))
    try:
{body}
        expected = {state}
        assert_same({target}.read_committed(path), expected, "rows")
    finally:
        con.close()
'''

GUARANTEE_TEMPLATE = '''\
"""Calls that once broke a guarantee. To run this test, put it in stateful_tests/regressions/."""

from chaos.targets import {target}
from model.calls import Call
from stateful_tests.violations import check_calls


def test_{function}_keeps_the_guarantees({program}):
    calls = [
{calls}
    ]
    check_calls({target}, {program}, calls)
'''


def write_regression_test(failure: Transcript | Violation, directory: Path) -> Path:
    """Write the test, and return its path. The name has a checksum, so that no other test is ever replaced."""
    if isinstance(failure, Violation):
        function = failure.calls[-1].operation
        source = _guarantee_test(failure)
    else:
        function = _last_function(failure)
        source = _comparison_test(failure)
    file = directory / f"test_{failure.target.name}_{function}_{zlib.crc32(source.encode()):08x}.py"
    directory.mkdir(parents=True, exist_ok=True)
    file.write_text(_formatted(source), encoding="utf-8")
    return file


def _guarantee_test(violation: Violation) -> str:
    """Return a test without expected results, because the model that would supply them is wrong."""
    return GUARANTEE_TEMPLATE.format(
        function=violation.calls[-1].operation,
        program=violation.target.name,
        target=violation.target.__name__,
        calls="\n".join(f"        {_call(call)}," for call in violation.calls),
    )


def _call(call: Call) -> str:
    circumstances = {"killed_at": call.killed_at, "made_at": call.made_at}
    named = call.by_name() | {name: value for name, value in circumstances.items() if value is not None}
    arguments = [literal(call.operation), *(f"{name}={literal(value)}" for name, value in named.items())]
    return f"Call.of({', '.join(arguments)})"


def _comparison_test(transcript: Transcript) -> str:
    """Return a test that makes the calls, and checks the last result and all rows. The earlier results were right."""
    body = "\n".join([*_statements(transcript), "assert not con.in_transaction"])
    return TEMPLATE.format(
        imports="\n".join(_imports(transcript, body)),
        function=_last_function(transcript),
        program=transcript.target.name,
        opener=transcript.target.opener,
        body=textwrap.indent(body, " " * 8),
        state=_state(transcript.expected),
        target=transcript.target.__name__,
    )


def _last_function(transcript: Transcript) -> str:
    return transcript.steps[-1].function if transcript.steps else transcript.target.opener


def _statements(transcript: Transcript) -> Iterator[str]:
    program = transcript.target.name
    if transcript.has_initial_rows:
        yield f"initial = {_state(transcript.initial)}"
        yield "write_rows(path, initial)"
    for step in transcript.steps:
        call = step.source if step.function in HELPERS else f"{program}.{step.source}"
        if step.call is REOPEN or step.call.killed_at:
            yield "con.close()"
            if step.call.killed_at:
                victim = f"{transcript.target.__name__}.of({program})"
                yield f'kill_at("{step.call.killed_at}", {victim}, path, {step.call.real()!r})'
            yield f"con = {program}.{transcript.target.opener}(str(path))"
        elif isinstance(step.expected, Enum):  # a member of the model's Error
            yield _expect_error(step.expected.value, program)
            yield f"    {call}"
        elif step is transcript.steps[-1]:
            yield f"result = {call}"
            yield _check_result(step)
        else:
            yield call


def _expect_error(name: str, program: str) -> str:
    if name == "ValueError":
        return "with pytest.raises(ValueError):  # noqa: PT011 - the exercise specifies no message"
    return f"with pytest.raises({name if hasattr(builtins, name) else f'{program}.{name}'}):"


def _check_result(step: Step) -> str:
    if isinstance(step.expected, bool | None):
        return f"assert result is {step.expected}"
    return f'assert_same(result, {literal(step.expected)}, "{step.function}()")'


def _state(state: State) -> str:
    """Return the source of a state. Without the names of its columns, a row fits on one line."""
    tables = []
    for name, rows in state._asdict().items():
        texts = [f"model.{type(row).__name__}{literal(tuple(row))}," for row in rows]
        tables.append(f"{name}=({' '.join(texts)})")
    return f"model.State({', '.join(tables)})"


def _imports(transcript: Transcript, body: str) -> Iterator[str]:
    def used(*names: str) -> list[str]:
        return [name for name in names if f"{name}(" in body]

    names_by_module = {
        "chaos.process": used("kill_at"),
        "chaos.targets": sorted([transcript.target.__name__, *used("RealCall")]),
        "model": [f"{transcript.target.name} as model"],
        "stateful_tests.network": used("answers_to"),
        "stateful_tests.scenarios": used("run_sql", "write_rows"),
        "stateful_tests.support": [*used("Returning"), "assert_same"],
    }
    if "pytest." in body:
        yield "import pytest\n"
    for module, names in names_by_module.items():
        if names:
            yield f"from {module} import {', '.join(names)}"


def _formatted(source: str) -> str:
    """Wrap long lines as ruff would. The environments of tox have Black, and the test runs without it, too."""
    try:
        import black  # noqa: PLC0415 - it is optional, and slow to import
    except ImportError:
        return source
    return black.format_str(source, mode=black.Mode(line_length=LINE_LENGTH))
