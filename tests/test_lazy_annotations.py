"""An annotation can name a type that only a type checker imports. It needs no quotes for that."""

import functools
import sqlite3
import sys
from contextlib import closing
from inspect import Parameter

import pytest

import fencepost
from fencepost.base.signatures import signature_of
from fencepost.gate.runner import Runner
from fencepost.races.callbacks import takes_arguments
from stateful_tests.reports import omissions
from tests.check_files import COUNTERS, write_check_file


def defined(source, **namespace):
    """Return the ``f`` that this source defines."""
    exec(source, namespace)  # noqa: S102 - our own code
    return namespace["f"]


@pytest.mark.parametrize(
    "annotation", ["Decimal", "decimal.Decimal", "list[Decimal]", "int | Decimal", "sys.OnlyInStubs", "int['a']"]
)
def test_an_annotation_without_a_value_is_its_text(annotation):
    signature = signature_of(defined(f"def f(amount: {annotation} = 1) -> {annotation}: pass", sys=sys))
    assert list(signature.parameters.values()) == [
        Parameter("amount", Parameter.POSITIONAL_OR_KEYWORD, default=1, annotation=annotation)
    ]
    assert signature.return_annotation == annotation


def test_the_other_annotations_keep_their_values():
    signature = signature_of(defined("def f(count: int, amount: Decimal) -> int: pass"))
    assert (signature.parameters["count"].annotation, signature.return_annotation) == (int, int)


@pytest.mark.parametrize(
    "source",
    [
        pytest.param("@functools.cache\ndef f(amount: Decimal): pass", id="decorated"),
        pytest.param("def g(who: User, amount: Decimal): pass\nf = functools.partial(g, 1)", id="partial"),
        pytest.param("class f:\n    def __init__(self, amount: Decimal): pass", id="class"),
        pytest.param("class G:\n    def __call__(self, amount: Decimal): pass\nf = G()", id="object"),
        pytest.param("import dataclasses\n@dataclasses.dataclass\nclass f:\n    amount: Decimal", id="dataclass"),
    ],
)
def test_any_callable_has_a_signature(source):
    function = defined(source, functools=functools, __name__=__name__)
    assert signature_of(function).parameters["amount"].annotation == "Decimal"


def test_race_takes_such_functions(tmp_path):
    path = tmp_path / "bank.db"

    def run(sql):
        with closing(sqlite3.connect(path, isolation_level=None)) as connection:
            return connection.execute(sql).fetchone()

    deposit = defined("def f() -> Decimal: run('UPDATE account SET balance = balance + 1')", run=run)
    reset = defined("def f() -> Decimal: run('UPDATE account SET balance = 0')", run=run)
    check = defined("def f(a: Decimal, b: Decimal): return run('SELECT balance FROM account') == (2,)", run=run)
    with fencepost.sqlite(path):
        run("CREATE TABLE account AS SELECT 0 AS balance")
        fencepost.race(deposit, deposit, check=check, reset=reset)


def test_an_invariant_can_be_such_a_function():
    assert takes_arguments(defined("def f(session: Session): pass"))
    assert not takes_arguments(defined("def f() -> Optional[bool]: pass"))


@pytest.mark.slow
def test_the_gate_generates_values_of_such_a_type(tmp_path):
    operation = """
import typing
if typing.TYPE_CHECKING:
    from uuid import UUID
def add(con: Unknown, key: int | UUID) -> Unknown: _add(con, key)
"""
    with Runner(write_check_file(tmp_path, COUNTERS + operation)) as runner:
        assert runner.checks


def test_the_harness_reads_such_a_function():
    assert omissions._parameter_names(defined("def f(con: Connection, job: Job): pass")) == ["con", "job"]
