"""How the roles and the offered values of a check file are read."""

import runpy
import sys
from itertools import combinations
from types import ModuleType

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost import Call, QueueGuarantees
from fencepost.base.errors import ConfigError
from fencepost.gate.target.functions import function_of
from fencepost.gate.target.roles import terms_of
from fencepost.model.queues.features import roles_of
from fencepost.model.queues.values import Value, Values

REQUIRED = """
def open(path): pass
def put(queue, job): pass
def claim(queue): pass
def ack(queue, ticket): pass
"""


def module_at(path):
    module = ModuleType(path.stem)
    vars(module).update(runpy.run_path(str(path), run_name=path.stem))
    return module


def delay_of(values, job):
    return values.of(Call("put", (job,)))["delay_s"].delay_s


@pytest.fixture
def load(tmp_path):
    def load(source):
        path = tmp_path / "check.py"
        path.write_text(REQUIRED + source)
        module = module_at(path)
        return module, terms_of(module, QueueGuarantees())

    return load


@pytest.mark.parametrize(
    ("source", "declared", "further"),
    [
        ("def fail(q, ticket, reason='x'): pass", [], ["fail"]),
        ("def cancel(q, job): pass", ["cancel"], []),
        ("def run_now(q, job): pass", ["run_now"], []),
        ("def cancel(q, ticket): pass", [], ["cancel"]),
        ("def cancel(q, job_id): pass", [], []),
        ("def fail(q, ticket, reason): pass", [], []),
        ("def _fail(q, ticket): pass", [], []),
        ("def helper(q, ticket): pass\ndef nack(q, ticket): helper(q, ticket)", ["nack"], []),
    ],
)
def test_the_second_parameter_makes_a_function_a_role(load, source, declared, further):
    _, terms = load(source)
    assert list(roles_of(terms.behavior)) == ["put", "claim", "ack", *declared, *further]
    assert [role.name for role in terms.behavior.further_roles] == further


def test_each_value_has_a_label_of_its_own(load):
    _, terms = load(
        "def open(path, limit=(0, 1, 1), mode='x', lease=(5, [])): pass\n"
        "def put(queue, job, delay_s=(300, None)): pass\n"
        "def claim(queue, *, lease=(5, 'long')): pass\n"
    )
    values = terms.values
    assert [value.label for value in values.usual] == ["limit=0", "open.lease=5", "delay_s=None", "claim.lease=5"]
    assert [value.label for value in values.others] == ["limit=1", "open.lease=#2", "delay_s=300", "claim.lease='long'"]


@given(st.lists(st.integers(1, 4), max_size=5))
def test_each_value_is_chosen_alone_and_with_each_of_another_parameter(counts):
    others = [
        Value("put", f"p{number}", position, f"p{number}={position}")
        for number, count in enumerate(counts)
        for position in range(count)
    ]
    choices = Values(others=tuple(others)).choices
    assert choices[: len(others)] == [(value,) for value in others]
    covered = {pair for choice in choices for pair in combinations(choice, 2)}
    assert covered == {(one, other) for one, other in combinations(others, 2) if one.parameter != other.parameter}
    if set(counts) == {1}:
        assert len(choices) <= len(others) + 1


@pytest.mark.parametrize("statement", ["from roles import release, cancel, dumps", "from roles import *"])
def test_an_imported_function_is_a_role_like_any_other(load, statement, tmp_path, monkeypatch):
    roles = "def release(queue, ticket): pass\ndef cancel(queue, job): pass\ndef dumps(value, ticket): pass\n"
    (tmp_path / "roles.py").write_text(roles)
    monkeypatch.setitem(sys.modules, "roles", module_at(tmp_path / "roles.py"))
    _, terms = load(statement)
    assert list(roles_of(terms.behavior))[-2:] == ["cancel", "release"]


def test_a_call_gets_the_chosen_value_unless_its_job_is_plain(load):
    module, terms = load("def put(queue, job, tag='x', delay_s=(0, 300), *, priority=(1, 9)): pass")
    values = Values(terms.values.usual, chosen=terms.values.others[:1])

    def arguments(job):
        chosen = {name: value.position for name, value in values.of(Call("put", (job,))).items()}
        return function_of(module, "put").completed(["handle", job], chosen)[2:]

    assert (arguments("a"), delay_of(values, "a")) == (["x", 300, 1], 300)
    assert (arguments("c"), delay_of(values, "c")) == (["x", 0, 1], 0)


def test_a_single_delay_is_checked_too(load):
    assert delay_of(load("def put(queue, job, delay_s=5): pass")[1].values, "a") == 5
    assert load("def put(queue, job, delay_s=None): pass")[1].values == Values()


@pytest.mark.parametrize("delay", ["-1", "'300'", "float('nan')", "10**6"])
def test_a_delay_that_cannot_be_checked_is_refused(load, delay):
    with pytest.raises(ConfigError, match="a delay must be None, or from 0 to 43200 seconds"):
        load(f"def put(queue, job, delay_s=(0, {delay})): pass")
