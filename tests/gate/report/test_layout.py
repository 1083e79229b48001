"""The text of a finding."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st
from rich.cells import cell_len

from fencepost.findings.columns import timeline_lines
from fencepost.findings.diagnostics import Diagnostic, Difference, Entry, Role
from fencepost.findings.differences import compare
from fencepost.findings.kinds import Kind, Trigger
from fencepost.findings.layout import Level, diagnostic_lines
from fencepost.findings.paths import short_path
from fencepost.findings.styles import plain
from fencepost.gate.report.presentation import finding_lines
from fencepost.gate.results import Citation, Finding
from tests.gate.report.samples import LOST_UPDATE, PARTIAL_WRITE, PROJECT, READ, WRITE, crowded

BARE = Diagnostic(kind=Kind.HANG, trigger=Trigger.NONE, message="get() does not return")


def text_of(diagnostic, level=Level.ERROR, **details):
    return plain(finding_lines(Finding(diagnostic=diagnostic, **details), level)) + "\n"


def timeline_of(diagnostic, width=100):
    return plain(timeline_lines(diagnostic, width)) + "\n"


def difference_of(actual, *expected):
    diagnostic = replace(BARE, difference=Difference("get() returned", actual, "expected", expected))
    return plain(diagnostic_lines(diagnostic, remarks=[])).splitlines()[1:]


def test_a_finding_has_a_location_a_timeline_a_difference_and_help():
    expected = """\
error[lost-update]: two concurrent calls of set() lose one of the writes
  --> settings.py:17 in Settings.set
   |
17 | self.path.write_text(json.dumps(data))
   |

    process A                       process B
    set('a', 1)
      read data   settings.py:12
                                    set('b', 2)
                                      read data   settings.py:12
                                      write data  settings.py:17
      write data  settings.py:17

  all() returned {'a': 1}; every sequential order gives {'a': 1, 'b': 2}
  help: hold a lock from the read to the write (fencepost explain lost-update)
"""
    assert text_of(LOST_UPDATE) == expected


def test_a_finding_needs_only_a_message():
    assert text_of(BARE) == "error[hang]: get() does not return\n  help: see `fencepost explain hang`\n"


def test_notes_clauses_and_hints_precede_the_help():
    expected = """\
warning[hang]: get() does not return
  note: the lock is held
  note: checked against `MODEL = Queue(jobs=1)`, which the code follows when there are no faults
  contract: Every call returns.
  help: this check passes with `MODEL = Queue(a=1)` or `MODEL = Queue(b=1)`
  help: set a timeout (fencepost explain hang)
"""
    text = text_of(
        replace(BARE, notes=["the lock is held"], help="set a timeout"),
        Level.WARNING,
        clauses=[Citation("Every call returns.", "the README")],
        hints=["Queue(a=1)", "Queue(b=1)"],
        followed_variant="Queue(jobs=1)",
    )
    assert text == expected


def test_the_gutter_grows_with_the_line_number():
    lines = text_of(replace(BARE, location=replace(WRITE, line=1234, source="pass"))).splitlines()
    assert lines[1:5] == ["    --> settings.py:1234 in Settings.set", "     |", "1234 | pass", "     |"]


def test_a_fault_is_marked_without_color():
    expected = """\
    process A
    set('a', 1)
      truncate data  settings.py:17
      >> killed by SIGKILL <<
    (the process restarts)
    all()
      raised JSONDecodeError
"""
    assert timeline_of(PARTIAL_WRITE) == expected


def test_a_timeline_needs_no_actors():
    assert timeline_of(replace(BARE, timeline=[Entry(Role.FAULT, "power loss")])) == "    >> power loss <<\n"


def test_long_statements_wrap_within_their_columns():
    expected = """\
    process A                                 process B
    buy(0)
      UPDATE stock SET quantity = quantity                                            settings.py:17
        - 1, updated_at = now() WHERE
        product_id = 42 AND quantity > 0
                                              buy(1)
                                                UPDATE stock SET quantity = quantity  settings.py:17
                                                  - 1, updated_at = now() WHERE
                                                  product_id = 42 AND quantity > 0
"""
    assert timeline_of(crowded(2)) == expected


def test_an_endless_statement_is_truncated():
    _heading, _call, *statement = timeline_of(crowded(1, "x" * 10_000)).splitlines()
    assert len(statement) == 4
    assert statement[-1].endswith("xxx...")


def test_actors_share_a_column_if_theirs_would_be_too_narrow():
    expected = """\
    process A  set('a', 1)
                 read data   settings.py:12
    process B  set('b', 2)
                 read data   settings.py:12
                 write data  settings.py:17
    process A    write data  settings.py:17
"""
    assert timeline_of(LOST_UPDATE, width=45) == expected


def test_wide_characters_keep_the_locations_aligned():
    timeline = [Entry(Role.ACCESS, "read 商品名", 0, READ), Entry(Role.ACCESS, "read item", 0, READ)]
    assert timeline_of(replace(LOST_UPDATE, timeline=timeline)).splitlines()[1:] == [
        "      read 商品名  settings.py:12",
        "      read item    settings.py:12",
    ]


@given(st.integers(1, 6), st.text("ab 商", min_size=1, max_size=300), st.integers(56, 200))
def test_a_timeline_fits_the_width_and_shows_every_call(actors, statement, width):
    text = timeline_of(crowded(actors, statement), width)
    assert max(map(cell_len, text.splitlines())) <= width
    assert text.count("buy(") == text.count("process ") == text.count("settings.py:17") == actors


def test_files_with_the_same_name_are_told_apart():
    other = replace(READ, path="/venv/lib/site-packages/django/conf/settings.py")
    timeline = [Entry(Role.ACCESS, "read", 0, other), Entry(Role.ACCESS, "read", 0, READ)]
    assert timeline_of(replace(LOST_UPDATE, timeline=timeline)).splitlines()[1:] == [
        "      read  conf/settings.py:12",
        "      read  settings.py:12",
    ]


@pytest.mark.parametrize(
    ("path", "shortened"),
    [
        (PROJECT / "shop" / "views.py", "shop/views.py"),
        (PROJECT / ".venv/lib/python3.12/site-packages/huey/storage.py", "huey/storage.py"),
        ("/usr/lib/python3/dist-packages/redis/client.py", "redis/client.py"),
        ("/usr/lib/python3.12/shelve.py", "/usr/lib/python3.12/shelve.py"),
    ],
)
def test_paths_are_shortened(path, shortened):
    assert short_path(path) == shortened


def test_long_values_are_reduced_to_the_part_that_differs():
    def shop(stock):
        return repr({"orders": list(range(50)), "stock": stock, "customers": list("abcdefghij")})

    assert difference_of(shop(1), shop(0)) == [
        "  get() returned {'orders': [0, 1, 2, 3, ... 47, 48, 49], 'stock': 1, 'customers': ['a', ...",
        "                                                                   ^",
        "        expected {'orders': [0, 1, 2, 3, ... 47, 48, 49], 'stock': 0, 'customers': ['a', ...",
        "                                                                   ^",
    ]


def test_unrelated_values_are_shown_whole():
    error = "JSONDecodeError: Expecting value: line 1 column 1 (char 0)"
    assert difference_of(error, "{'a': 1}", "{'a': 2}", "{'a': 3}", "{'a': 4}", "{}") == [
        f"  get() returned {error}",
        "        expected {'a': 1}",
        "              or {'a': 2}",
        "              or {'a': 3}",
        "              or (2 more)",
    ]


def test_huge_values_are_truncated():
    lines = difference_of(repr(list(range(50_000))), repr(list(range(50_000, 0, -1))))
    assert [len(line) for line in lines] == [257, 257]


@given(st.text("ab, [1]"), st.text("ab, [1]"))
def test_the_segments_of_a_comparison_add_up_to_the_values(actual, expected):
    left, right = compare(actual, expected)
    assert "".join(segment.text for segment in left) == actual
    assert "".join(segment.text for segment in right) == expected
    assert [segment for segment in left if not segment.differs] == [segment for segment in right if not segment.differs]


def test_wrapping_cannot_start_a_line_with_a_ci_command():
    text = timeline_of(crowded(1, f"SELECT {'x' * 65} ::error::injected"))
    assert text.splitlines()[-1].strip() == r"\x3a:error::injected"
