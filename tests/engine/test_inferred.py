"""Files without a model: right is what they do while nobody disturbs them."""

from __future__ import annotations

import pickle
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from fencepost.engine.normalize import plain, shared
from hypothesis import given
from hypothesis import strategies as st

from fencepost.errors import ConfigError
from fencepost.model.base import same
from fencepost.runner import Check, Result, Runner
from fencepost.target.arguments import of_type

OPEN = """
import random, sqlite3, time, uuid
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY AUTOINCREMENT, text, at)")
    return con
def add(con, text: str): con.execute("INSERT INTO jobs (text, at) VALUES (?, ?)", (text, time.time()))
"""
FIRST = "(SELECT min(id) FROM jobs)"
RIGHT = f"""
def take(con): return con.execute("DELETE FROM jobs WHERE id = {FIRST} RETURNING id, text, at").fetchone()
"""
WRONG = f"""
def take(con):
    row = con.execute("SELECT id, text FROM jobs WHERE id = {FIRST}").fetchone()
    con.execute("DELETE FROM jobs WHERE id = ?", row[:1]) if row else None
    return row
"""


def system(folder: Path, text: str) -> Path:
    (file := folder / "mine.py").write_text(text)
    return file


def judged(file: Path, *checks: tuple[str, str]) -> list[Result]:
    with Runner(file) as runner:
        return [runner.run(Check(*check, seed=1, effort=0.2)) for check in checks]


def test_two_workers_that_get_the_same_job_are_found(tmp_path: Path) -> None:
    (found,) = judged(system(tmp_path, OPEN + WRONG), ("interleave", "take"))
    assert found.verdict == "wrong"
    assert found.headline.startswith("no order of these calls explains their replies")


def test_a_right_queue_is_right_whatever_time_it_is(tmp_path: Path) -> None:
    checks = [(name, "take") for name in ("blocked", "interleave", "interrupt", "kill", "syscalls")]
    results = judged(system(tmp_path, OPEN + RIGHT), *checks, ("crowd", "1"), ("power_cut", "1"))
    assert [result.headline for result in results if result.failed] == []
    assert all(result.did for result in results)


def test_a_server_may_die_and_leave_out_numbers(tmp_path: Path) -> None:
    text = """
import psycopg
def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id serial PRIMARY KEY, text text)")
    return con
def add(con, text: str): con.execute("INSERT INTO jobs (text) VALUES (%s)", (text,))
def all(con): return con.execute("SELECT id, text FROM jobs ORDER BY id").fetchall()
"""
    results = judged(system(tmp_path, text), ("server", "add"), ("kill", "add"))
    assert [(result.verdict, result.headline) for result in results] == [("right", "")] * 2


def test_a_ticket_is_what_another_function_has_returned(tmp_path: Path) -> None:
    done = """
def claim(con): return con.execute("SELECT id FROM jobs WHERE at > 0 ORDER BY id LIMIT 1").fetchone()
def done(con, claim): return con.execute("DELETE FROM jobs WHERE id = ?", claim).rowcount == 1
"""
    (answers,) = judged(system(tmp_path, OPEN + done), ("answers", "all"))
    assert "  True                 after add('a'), claim(), done(t1)" in answers.program
    assert any(line.startswith("  False ") and "done(t1), done(t1)" in line for line in answers.program)


def test_what_a_new_version_answers_otherwise_is_told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = system(tmp_path, OPEN + RIGHT)
    with monkeypatch.context() as patch:
        patch.setenv("FENCEPOST_KEEP", "1")
        judged(file, ("answers", "all"))
    assert judged(file, ("answers", "all"))[0].verdict == "right"
    file.write_text(OPEN + RIGHT.replace("min", "max").replace("RETURNING id", "RETURNING -id"))
    (changed,) = judged(file, ("answers", "all"))
    assert changed.verdict == "advice"
    assert "# +   (-1, 'a', some float) after add('a'), take()" in changed.program


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("def add(con, text): pass", "text needs a type"),
        ("def add(con, *texts): pass", "no parameter like \\*texts"),
        ("def add(): pass", "it has none"),
        ("async def add(con): yield", "not a generator"),
        ("def add(con, text: Textt): pass", "'Textt' is not defined"),
        ("def add(con, when: type(open)): pass", "write an example of when"),
        ("def add(con): con.execute('INSERT INTO nowhere VALUES (1)')", "add always raises OperationalError"),
        ("def count(con): return con.execute('SELECT count(*) FROM jobs').fetchone()[0]", "no call ever changes"),
        ("def add(con, text: str): raise SystemExit", "add ends its process"),
        ("def add(con, text: str): con.execute('INSERT INTO jobs (text) VALUES (?)', (txt,))", "'txt' is not defined"),
        ("def add(con, text: str):\n    while True: time.sleep(1)", "add does not return"),
        ("_ = 1", "write a function for each thing that it can do"),
        (
            "def add(con): con.execute('INSERT INTO jobs (text) VALUES (1)')\ndef done(con, add): pass",
            "done is never called: add never returns anything for it",
        ),
    ],
)
def test_a_file_that_cannot_be_judged_is_told_in_a_line(tmp_path: Path, text: str, told: str) -> None:
    begin = OPEN[: OPEN.index("def add")]
    with pytest.raises(ConfigError, match=told) as error:
        Runner(system(tmp_path, begin + "\n" + text))
    assert len(str(error.value).splitlines()) == 1


def test_a_file_that_does_something_else_each_time_is_not_judged(tmp_path: Path) -> None:
    text = OPEN + RIGHT.replace("min(id) FROM jobs", "id FROM jobs ORDER BY random() LIMIT 1")
    with pytest.raises(ConfigError, match="the same calls do not always do the same") as error:
        Runner(system(tmp_path, text))
    assert any("random()" in line for line in error.value.program)


VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=3),
    lambda some: st.lists(some, max_size=3) | st.dictionaries(st.text(max_size=2), some, max_size=3),
    max_leaves=8,
)


@given(VALUES, VALUES)
def test_two_values_are_both_what_they_share(one: object, other: object) -> None:
    assert same(one, shared(one, one))
    assert same(one, shared(one, other))
    if same(other, one):
        assert same(shared(one, other), one)


@dataclass
class Mail:
    text: str
    to: list[str] = field(default_factory=list)


@dataclass
class Secret:
    def __repr__(self) -> str:
        return "a secret"


@given(VALUES)
def test_plain_values_stay_as_they_are_and_can_be_sent(value: object) -> None:
    assert plain(value) == value
    mail: Any = Mail("a", [value])  # type: ignore[list-item]  # any value
    sent = pickle.dumps(plain({1: (mail, Secret())}))
    assert pickle.loads(sent) == {1: (("Mail", {"text": "a", "to": [value]}), "a secret")}  # noqa: S301 - our own


def test_what_can_be_gone_through_is_a_list() -> None:
    def endless() -> Iterator[int]:
        while True:
            yield 1

    assert plain(iter("ab")) == ["a", "b"]
    assert plain({"b", "a"}) == ["a", "b"]
    assert set(plain(endless())) == {1}


def test_types_have_examples() -> None:
    assert of_type(str) == ["a", "b"]
    assert set(of_type(str | None)) == {"a", "b", None}
    assert [1] in of_type(list[int])
    assert Mail("a") in of_type(Mail)
    assert of_type(type(pickle)) == []
