"""Text from the code under test stays text, and holds no password."""

import ast

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.base import text

pytestmark = pytest.mark.unit

DANGEROUS_FRAGMENTS = ["::", "error", "\n", "\r", " ", "\x1b[31m", "##[", "`", "\u202e"]
HOSTILE = st.lists(st.sampled_from(DANGEROUS_FRAGMENTS) | st.text()).map("".join)


@pytest.fixture(autouse=True)
def no_secrets(monkeypatch):
    monkeypatch.setattr(text, "_secrets", {})


@given(HOSTILE)
def test_a_line_contains_no_control_character_and_no_ci_command(message):
    line = text.one_line(message)
    assert line.replace("\t", "").isprintable()
    assert not line.lstrip().startswith("::")
    assert "##[" not in line


@given(HOSTILE.filter(lambda value: "@" not in value and "password=" not in value))
def test_a_string_literal_keeps_its_value(value):
    assert ast.literal_eval(text.printable(repr(value))) == value


@given(st.lists(HOSTILE))
def test_code_cannot_end_its_fence(lines):
    _, *code, fence = text.markdown_code(lines)
    assert code == lines
    assert not any(fence in line for line in code)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("redis://:s3cret@host:6379/0", "redis://:***@host:6379/0"),
        ("at 'postgresql+psycopg://me:p@ss/w%rd@[::1]/shop'", "at 'postgresql+psycopg://me:***@[::1]/shop'"),
        (
            "postgresql://host/shop?password=s3cret&sslmode=require",
            "postgresql://host/shop?password=***&sslmode=require",
        ),
        ("smtp://ann@example.com:s3cret@host:587", "smtp://ann@example.com:***@host:587"),
        ("http://ann@[::1]:8000/users/ann@example.com", "http://ann@[::1]:8000/users/ann@example.com"),
        ("http://host:8000/users/ann@example.com", "http://host:8000/users/ann@example.com"),
        ("login(password='a')", "login(password='a')"),
    ],
)
def test_the_password_of_a_url_is_hidden(before, after):
    assert text.redact(before) == after


def test_a_known_password_is_hidden_everywhere_unless_it_is_a_plain_word():
    text.add_secret("s3cret")
    text.add_secret("postgres")
    assert text.redact("AUTH s3cret, {'password': 'postgres'}") == "AUTH ***, {'password': '***'}"
    assert text.redact("from fencepost.program.postgres import") == "from fencepost.program.postgres import"


def test_shortened_text_is_marked_and_shows_no_part_of_a_password():
    assert text.shorten("at redis://me:averylongpassword@host/0", 24) == "at redis://me:***@host/0"
    assert text.shorten("one two\nthree", 10) == "one two..."
