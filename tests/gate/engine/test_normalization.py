"""The results of a target without a model become plain values, and two of them have a common pattern."""

import datetime as dt
import decimal
import enum
import itertools
import pickle
import uuid
from dataclasses import dataclass
from pathlib import PurePosixPath

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.gate.engine.normalization import generalize, normalize
from fencepost.gate.runner import Check, Status
from fencepost.model.comparison import same_result
from tests.check_files import RACY, run_check, write_check_file

PLAIN_VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=3),
    lambda items: st.lists(items, max_size=3) | st.dictionaries(st.text(max_size=2), items, max_size=3),
    max_leaves=8,
)


@dataclass
class Mail:
    text: str
    to: list[object]


class WithoutAttributes:
    def __repr__(self):
        return "a secret"


@dataclass(slots=True)
class Account:
    balance: int


@dataclass(slots=True)
class Wallet(Account):
    owner: str = "ann"


class WalletWithDict(Account):
    def __init__(self, balance):
        self.balance = balance
        self.owner = "ann"


class WalletWithoutOwnSlots(Account):
    __slots__ = ()

    def __repr__(self):
        return "a wallet"


class _Private:
    __slots__ = ("__balance",)

    def __init__(self, balance):
        self.__balance = balance


class InheritsPrivate(_Private):
    __slots__ = ()


class OneSlot:
    __slots__ = "balance"  # noqa: PLC0205 - Python allows it

    def __init__(self, balance):
        self.balance = balance


class PartlySet:
    __slots__ = ("__dict__", "__weakref__", "balance", "owner")

    def __init__(self, balance):
        self.balance = balance


@given(PLAIN_VALUES, PLAIN_VALUES)
def test_a_value_matches_what_it_has_in_common_with_any_other(first, second):
    assert same_result(first, generalize(first, first))
    assert same_result(first, generalize(first, second))
    if same_result(second, first):
        assert same_result(generalize(first, second), first)


@given(PLAIN_VALUES)
def test_a_plain_value_stays_as_it_is(value):
    assert normalize(value) == value


@given(PLAIN_VALUES)
def test_an_object_becomes_builtins_that_can_be_pickled(value):
    pickled = pickle.dumps(normalize({1: (Mail("a", [value]), WithoutAttributes())}))
    assert pickle.loads(pickled) == {1: (("Mail", {"text": "a", "to": [value]}), "a secret")}  # noqa: S301 - our own


def test_iterators_and_sets_become_lists():
    assert normalize(iter("ab")) == ["a", "b"]
    assert normalize({"b", "a"}) == ["a", "b"]


def test_an_endless_iterator_is_truncated():
    assert set(normalize(itertools.repeat(1))) == {1}


def test_an_object_prints_like_a_dataclass():
    first = normalize([Mail("a", [Mail("b", [])])])
    assert repr(first) == "[Mail(text='a', to=[Mail(text='b', to=[])])]"
    assert repr(normalize(first)) == repr(first)
    assert repr(generalize(first, normalize([Mail("c", [])]))) == "[Mail(text=some str, to=some list)]"


@pytest.mark.parametrize(
    ("cls", "attributes"),
    [
        (Wallet, "balance=5, owner='ann'"),
        (WalletWithDict, "balance=5, owner='ann'"),
        (WalletWithoutOwnSlots, "balance=5"),
        (_Private, "_Private__balance=5"),
        (InheritsPrivate, "_Private__balance=5"),
        (OneSlot, "balance=5"),
        (PartlySet, "balance=5"),
    ],
)
def test_every_slot_that_is_set_counts(cls, attributes):
    assert repr(normalize(cls(5))) == f"{cls.__name__}({attributes})"
    assert not same_result(normalize(cls(5)), normalize(cls(6)))


def test_the_caches_of_a_path_do_not_count():
    used = PurePosixPath("a/b")
    hash(used)
    assert normalize(used) == normalize(PurePosixPath("a/b")) == "PurePosixPath('a/b')"


@pytest.mark.slow
def test_a_lost_update_is_found_in_an_inherited_slot(tmp_path):
    reader = """
from dataclasses import make_dataclass
Account = make_dataclass("Account", ["balance"], slots=True)
Wallet = make_dataclass("Wallet", ["owner"], bases=(Account,), slots=True)
def total(con): return Wallet(con.execute("SELECT total(n) FROM t").fetchone()[0], "ann")
"""
    result = run_check(write_check_file(tmp_path, RACY + reader), Check("interleave", "add"))
    assert result.status is Status.FAILED


State = enum.Enum("State", ["NEW", "DONE"])


@pytest.mark.parametrize(
    ("value", "other", "text"),
    [
        (uuid.UUID(int=1), uuid.UUID(int=2), "UUID('00000000-0000-0000-0000-000000000001')"),
        (dt.date(2030, 1, 2), dt.date(2030, 1, 3), "2030-01-02"),
        (decimal.Decimal("1.50"), decimal.Decimal("1.5"), "Decimal('1.50')"),
        (State.NEW, State.DONE, "State.NEW"),
        (memoryview(b"\x80"), memoryview(b"\x81"), r"b'\x80'"),
    ],
)
def test_a_scalar_is_shown_as_a_person_writes_it(value, other, text):
    assert repr(normalize({value: [value]})) == f"{{{text}: [{text}]}}"
    assert normalize(value) != normalize(other)
    common = generalize(normalize(value), normalize(other))
    assert repr(common) == f"some {type(value).__name__}"
    assert [same_result(normalize(each), common) for each in (value, other, text)] == [True, True, False]
