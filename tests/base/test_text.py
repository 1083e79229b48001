"""Text from the code under test stays text, and holds no password."""

import ast
import html
import json
from urllib.parse import quote, quote_plus

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.base import text
from fencepost.schedules.executions import Inconclusive

DANGEROUS_FRAGMENTS = ["::", "error", "\n", "\r", " ", "\x1b[31m", "##[", "`", "\u202e"]
HOSTILE = st.lists(st.sampled_from(DANGEROUS_FRAGMENTS) | st.text()).map("".join)


@pytest.fixture(autouse=True)
def no_secrets(monkeypatch):
    monkeypatch.setattr(text, "_secrets", {})
    monkeypatch.setattr(text, "_known_environment", {})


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


KEY = "sk_live_9fQ2xL7vB4nR8tZ1mK6c"


@pytest.mark.essential
@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("PAYMENTS_API_KEY", KEY),
        ("SECRET_KEY", "correct horse battery"),
        ("GITHUB_TOKEN", "correcthorse"),
        ("DB_PASS", "hunter2"),
        ("DB_PASSWORD", "12345678"),
        ("STRIPE_KEY", KEY),
        ("DB_PASSWORD_PROD", "Tr0ub4dor&3"),
        ("AWS_SECRET_ACCESS_KEY", "/wJalrXUtnFEMI/K7MDENG"),
        ("SENTRY_DSN", "https://9fq2xl7v@sentry.invalid/1"),
    ],
)
def test_a_secret_variable_is_hidden_from_when_it_is_set(name, value, monkeypatch):
    assert text.redact(value) == value
    monkeypatch.setenv(name, value)
    assert text.redact(f"got {value}.") == "got ***."
    monkeypatch.delenv(name)
    assert text.redact(value) == "***"


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("TOKEN_TTL", "3600"),
        ("MAX_TOKENS", "1000000"),
        ("USE_SECRET", "true"),
        ("PWD", "/home/ann/shop"),
        ("SSH_AUTH_SOCK", "/run/ssh-x8Kq2z/agent.1"),
        ("CLIENT_SECRET", __file__),
        ("TOKEN_URL", "https://login.example.com/oauth2/token"),
        ("TOKEN_BACKEND", "app.auth.TokenBackend"),
        ("SECRET_REGION", "us-east-1"),
        ("SORT_KEY", "created_at_desc"),
        ("POSTGRES_PASSWORD", "password"),
        ("SECRET_KEY", "secret_key"),
    ],
)
def test_a_setting_or_a_common_word_garbles_nothing(name, value, monkeypatch):
    monkeypatch.setenv(name, value)
    line = f"connect({value!r}, password={value})"
    assert text.redact(line) == line


@pytest.mark.essential
def test_a_variable_with_an_ordinary_word_is_hidden_under_a_secret_name(monkeypatch):
    monkeypatch.setenv("API_KEY", "swordfish")
    assert text.redact("{'api_key': 'swordfish', 'dish': 'swordfish'}") == "{'api_key': '***', 'dish': 'swordfish'}"


@pytest.mark.essential
def test_only_the_password_of_a_secret_url_is_hidden(monkeypatch):
    monkeypatch.setenv("SHOP_DSN", "postgresql://ann:s3cr%40t@host/shop")
    assert text.redact("postgresql://ann:s3cr%40t@host/shop s3cr@t") == "postgresql://ann:***@host/shop ***"


@pytest.mark.essential
@pytest.mark.parametrize("secret", ["ab'\"\\ <é&/yz", "ab-----KEY-----\nMIIEvQ9x/\n  -----yz"])
@pytest.mark.parametrize(
    "spell",
    [str, repr, json.dumps, html.escape, quote, quote_plus, lambda s: repr(s.encode()), lambda s: repr(json.dumps(s))],
    ids=["str", "repr", "JSON", "HTML", "URL", "query", "bytes", "twice"],
)
def test_an_escaped_secret_is_hidden(secret, spell, monkeypatch):
    monkeypatch.setenv("PRIVATE_KEY", secret)
    line = spell(f"1\n{secret} 2")
    for shown in (text.one_line(line), text.shorten(line, 99), "".join(text.printable_lines([line]))):
        assert "***" in shown
        assert "ab" not in shown
        assert "yz" not in shown


@pytest.mark.essential
def test_a_secret_that_was_cut_off_is_hidden(monkeypatch):
    monkeypatch.setenv("API_KEY", KEY)
    assert text.redact(f"({KEY[:20]}...) ({KEY[:17]}...) x{KEY}x sk_live_") == "(***...) (***...) x***x sk_live_"


@pytest.mark.essential
def test_an_inconclusive_race_shows_no_secret(monkeypatch):
    monkeypatch.setenv("API_KEY", KEY)
    assert str(Inconclusive(f"the race was stopped by {KEY}")) == "the race was stopped by ***"
