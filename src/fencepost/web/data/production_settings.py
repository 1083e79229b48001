"""Production settings, which apply only to replays."""

import ast
import difflib
import re
import sys
from collections.abc import Collection, Iterable, Mapping

from fencepost.base.errors import ConfigError
from fencepost.base.text import MASK, add_secret, one_line
from fencepost.races.values import leaves_of
from fencepost.web.data.recordings import OrmName

DJANGO_DATABASE_SETTINGS = ("ATOMIC_REQUESTS", "AUTOCOMMIT")
"""The settings of the default database. Any other name in upper case is a setting of Django or of Flask."""
ISOLATION_LEVEL = "isolation_level"
ISOLATION_LEVELS = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")

_READ_AT_STARTUP = ("AUTH_USER_MODEL", "CACHES", "DATABASES", "DATABASE_ROUTERS", "INSTALLED_APPS", "MIDDLEWARE")
_SECRET_NAME = re.compile(r"API|AUTH|TOKEN|KEY|SECRET|PASS|SIGNATURE|CREDENTIAL|DSN")
_NUMBER_OR_CONSTANT = re.compile(r"-?[\d.]{1,5}|True|False|None|\[]|\(\)|{}")
_BOOLEANS = {"true": True, "false": False}
_MIN_SIMILARITY_OF_TYPO = 0.9


def parse_settings(texts: Iterable[str]) -> dict[str, object]:
    """Parse each ``NAME=VALUE``. The last one of a name counts."""
    settings = {}
    for text in texts:
        name, separator, value = (part.strip() for part in text.partition("="))
        if not separator or not name.isidentifier():
            raise ConfigError(f"invalid setting {name!r}; expected NAME=VALUE, as in ATOMIC_REQUESTS=True")
        settings[name] = _isolation_level(value) if name == ISOLATION_LEVEL else _parse_value(name, value)
        _validate(name, settings[name])
    return settings


def shown_value(name: str, value: object) -> str:
    return MASK if is_secret(name, value) else one_line(repr(value))


def is_secret(name: str, value: object) -> bool:
    return bool(_SECRET_NAME.search(name) and not isinstance(value, bool | None)) or _has_secret_key(value)


def add_secret_settings(settings: Mapping[str, object]) -> None:
    """Keep the values of secret settings out of all output of this process. A request may store one, or pass it on."""
    for name, value in settings.items():
        for leaf in leaves_of(value):
            if _SECRET_NAME.search(name + leaf.path.upper()) and not _NUMBER_OR_CONSTANT.fullmatch(leaf.text):
                add_secret(leaf.text)


def ineffective_settings(settings: Mapping[str, object], orm: OrmName) -> list[str]:
    """Return a caveat for each setting that may not reach the requests of this ORM, which is in use in this process."""
    reasons = {
        name: _why_ineffective(name, orm)
        for name in settings
        if name not in (ISOLATION_LEVEL, *DJANGO_DATABASE_SETTINGS)
    }
    return [f"the setting {name} {reason}" for name, reason in reasons.items() if reason]


def unapplied_settings(names: Iterable[str], orms: Collection[OrmName]) -> list[str]:
    """Return a message for each setting that surely has not reached any request, given the ORMs of all of them."""
    if not orms or OrmName.DJANGO in orms:
        return []
    unapplied = [name for name in names if name in DJANGO_DATABASE_SETTINGS]
    return [f"the setting {name} is Django's, and has no effect on SQLAlchemy; remove it" for name in unapplied]


def _why_ineffective(name: str, orm: OrmName) -> str | None:
    if orm is OrmName.DJANGO:
        is_known = hasattr(sys.modules["django.conf"].settings, name)
        return None if is_known else "is not among the Django settings of the tests; check its spelling"
    return "has no effect on FastAPI and Starlette" if "starlette" in sys.modules else None


def _parse_value(name: str, text: str) -> object:
    if text.lower() in _BOOLEANS:  # as a string, "false" would be true
        return _BOOLEANS[text.lower()]
    try:
        return ast.literal_eval(text)
    except ValueError, SyntaxError, TypeError:
        if text.startswith(("[", "(", "{", "'", '"')):
            raise ConfigError(f"the value of the setting {name} is not a valid Python literal") from None
        return text


def _isolation_level(text: str) -> str:
    level = text.strip("'\"").replace("_", " ").upper()
    if level not in ISOLATION_LEVELS:
        raise ConfigError(f"the setting {ISOLATION_LEVEL} must be one of {', '.join(ISOLATION_LEVELS)}")
    return level


def _validate(name: str, value: object) -> None:
    if name in DJANGO_DATABASE_SETTINGS:
        if not isinstance(value, bool):
            raise ConfigError(f"the setting {name} must be True or False")
    elif name != ISOLATION_LEVEL:
        _validate_name(name)


def _validate_name(name: str) -> None:
    special = {each.upper(): each for each in (*DJANGO_DATABASE_SETTINGS, ISOLATION_LEVEL)}
    if similar := difflib.get_close_matches(name.upper(), special, cutoff=_MIN_SIMILARITY_OF_TYPO):
        raise ConfigError(f"unknown setting {name}; did you mean {special[similar[0]]}?")
    if not name.isupper():
        raise ConfigError(f"unknown setting {name}; the settings of Django and Flask are in upper case")
    if name in _READ_AT_STARTUP or name.startswith("SQLALCHEMY_"):
        raise ConfigError(f"a replay cannot change the setting {name}; change it in the settings of the tests")


def _has_secret_key(value: object) -> bool:
    if isinstance(value, dict):
        return any(_SECRET_NAME.search(str(key).upper()) or _has_secret_key(item) for key, item in value.items())
    return isinstance(value, list | tuple) and any(map(_has_secret_key, value))
