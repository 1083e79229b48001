"""The order in which the checks of several files are made."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

from hypothesis import given
from hypothesis import strategies as st

from fencepost.cli.plugin import Turns
from tests.cli.test_gate import INBOX, gate, written


def checks(names: str, make: Callable[[], object] = lambda: None) -> list[SimpleNamespace]:
    """The letter of a name is its file."""
    return [SimpleNamespace(path=name[0], nodeid=name, make=make) for name in names.split()]


def test_files_take_turns_after_what_has_failed() -> None:
    turns = Turns(checks("a1 a2 a3 a4 b1 b2 b3 c1"), failed=["b2", "b3"])
    assert " ".join(turns.make_next().nodeid for _ in range(8)) == "b2 b3 a1 c1 a2 b1 a3 a4"


def test_a_busy_file_gets_another_check_only_if_no_other_file_has_any() -> None:
    meanwhile = list[str]()
    slow = checks("a1", lambda: meanwhile.extend(turns.make_next().nodeid for _ in range(4)))
    turns = Turns([*slow, *checks("a2 b1 b2 b3")], failed=[])
    turns.make_next()
    assert meanwhile == ["b1", "b2", "b3", "a2"]


@given(st.lists(st.tuples(st.sampled_from("abc"), st.booleans())))
def test_each_check_is_made_once_and_a_file_keeps_its_order(drawn: list[tuple[str, bool]]) -> None:
    names = {f"{file}{number}": failed for number, (file, failed) in enumerate(drawn)}
    turns = Turns(checks(" ".join(names)), [name for name in names if names[name]])
    made = [turns.make_next().nodeid for _ in names]
    assert [names[name] for name in made] == sorted(names.values(), reverse=True)
    assert sorted(made, key=lambda name: name[0]) == sorted(names, key=lambda name: (name[0], not names[name]))


def test_a_bug_in_the_last_file_does_not_wait_for_the_first_file(tmp_path: Path) -> None:
    (tmp_path / "a_right.py").write_text(INBOX.read_text())
    (tmp_path / "b_wrong.py").write_text(INBOX.read_text().replace("return row is not None", "return True"))
    assert gate(tmp_path, "a_right.py", "b_wrong.py", "-x").returncode == 1
    made = [row["file"] for row in written(tmp_path)["techniques"] for _ in range(row["checks"])]
    assert made.count("a_right.py") == made.count("b_wrong.py")
