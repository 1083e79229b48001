import sys
from types import SimpleNamespace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.web.data.production_settings import ineffective_settings, parse_settings, shown_value, unapplied_settings
from fencepost.web.data.recordings import OrmName


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("ATOMIC_REQUESTS = false", False),
        ("LIMIT=3", 3),
        ("TIME_ZONE=Europe/Berlin", "Europe/Berlin"),
        ("BACKEND=shop.payments.Fake", "shop.payments.Fake"),
        ("QUERY='a=1'", "a=1"),
        ("HOSTS=['a', 'b']", ["a", "b"]),
        ("PREFIX=", ""),
        ("isolation_level=repeatable_read", "REPEATABLE READ"),
    ],
)
def test_a_value_is_a_literal_or_else_a_string_and_can_be_shown_as_an_argument(text, value):
    ((name, parsed),) = parse_settings([text]).items()
    assert parsed == value
    assert parse_settings([f"{name}={shown_value(name, value)}"]) == {name: value}


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("ATOMIC_REQUESTS", "expected NAME=VALUE"),
        ("ATOMIC_REQUESTS=yes", "must be True or False"),
        ("ATOMIC_REQUEST=True", "did you mean ATOMIC_REQUESTS"),
        ("ISOLATION_LEVEL=SERIALIZABLE", "did you mean isolation_level"),
        ("isolation_level=snapshot", "must be one of READ COMMITTED"),
        ("use_tz=True", "upper case"),
        ("HOSTS=['a'", "not a valid Python literal"),
        ("DATABASES={}", "a replay cannot change"),
        ("SQLALCHEMY_DATABASE_URI=sqlite://", "a replay cannot change"),
    ],
)
def test_a_setting_that_cannot_apply_is_an_error(text, error):
    with pytest.raises(ConfigError, match=error):
        parse_settings([text])


def test_secrets_are_not_shown():
    assert shown_value("STRIPE_KEY", "sk_1") == shown_value("PAYMENTS", [{"api_key": "sk_1"}]) == "***"
    assert shown_value("BROKER", "redis://ann:hunter2@host") == "'redis://ann:***@host'"
    assert shown_value("ROTATE_TOKENS", value=True) == "True"


def test_a_setting_that_the_stack_does_not_have_is_a_caveat(monkeypatch):
    monkeypatch.setitem(sys.modules, "django.conf", SimpleNamespace(settings=SimpleNamespace(USE_TZ=True)))
    monkeypatch.setitem(sys.modules, "starlette", SimpleNamespace())
    settings = parse_settings(["ATOMIC_REQUESTS=True", "USE_TZ=True", "USE_ZT=True", "isolation_level=serializable"])
    assert ineffective_settings(settings, OrmName.DJANGO) == [
        "the setting USE_ZT is not among the Django settings of the tests; check its spelling"
    ]
    assert ineffective_settings(settings, OrmName.SQLALCHEMY) == [
        "the setting USE_TZ has no effect on FastAPI and Starlette",
        "the setting USE_ZT has no effect on FastAPI and Starlette",
    ]


@pytest.mark.parametrize("orms", [[], [OrmName.DJANGO], [OrmName.SQLALCHEMY], list(OrmName)])
def test_a_setting_of_djangos_database_is_unapplied_if_only_sqlalchemy_was_examined(orms):
    messages = unapplied_settings(["ATOMIC_REQUESTS", "USE_TZ"], orms)
    assert [message.split()[2] for message in messages] == (["ATOMIC_REQUESTS"] if orms == [OrmName.SQLALCHEMY] else [])
