"""Production settings, which apply only to replays."""

import ast
import difflib
import re
import sys
from collections.abc import Iterable, Mapping

from fencepost.errors import ConfigError
from fencepost.text import MASK, one_line
from fencepost.web.records import OrmName

DJANGO_DATABASE_SETTINGS = ("ATOMIC_REQUESTS", "AUTOCOMMIT")
"""These belong to the default database. Any other name in upper case is set in ``django.conf.settings``."""

_READ_AT_STARTUP = ("AUTH_USER_MODEL", "CACHES", "DATABASES", "DATABASE_ROUTERS", "INSTALLED_APPS", "MIDDLEWARE")
_SECRET_NAME = re.compile(r"API|AUTH|TOKEN|KEY|SECRET|PASS|SIGNATURE|CREDENTIAL|DSN")
_BOOLEANS = {"true": True, "false": False}
_MIN_SIMILARITY_OF_TYPO = 0.9


def parse_settings(texts: Iterable[str]) -> dict[str, object]:
    """Parse each ``NAME=VALUE``. The last one of a name counts."""
    settings = {}
    for text in texts:
        name, separator, value = (part.strip() for part in text.partition("="))
        if not separator or not name.isidentifier():
            raise ConfigError(f"invalid setting {name!r}; expected NAME=VALUE, as in ATOMIC_REQUESTS=True")
        settings[name] = _parse_value(name, value)
        _validate(name, settings[name])
    return settings


def shown_value(name: str, value: object) -> str:
    is_secret = _SECRET_NAME.search(name) and not isinstance(value, bool | None)
    return MASK if is_secret or _has_secret_key(value) else one_line(repr(value))


def ineffective_settings(settings: Mapping[str, object], orm: OrmName) -> list[str]:
    """Return a caveat for each setting that may not reach the requests of this ORM, which is in use in this process."""
    if orm is OrmName.SQLALCHEMY:
        return [
            f"the setting {name} is Django's, and has no effect on requests that use SQLAlchemy" for name in settings
        ]
    known = sys.modules["django.conf"].settings
    return [
        f"the setting {name} is not in the Django settings of the tests; if it is misspelled, it has no effect"
        for name in settings
        if name not in DJANGO_DATABASE_SETTINGS and not hasattr(known, name)
    ]


def _parse_value(name: str, text: str) -> object:
    if text.lower() in _BOOLEANS:  # as a string, "false" would be true
        return _BOOLEANS[text.lower()]
    try:
        return ast.literal_eval(text)
    except (ValueError, SyntaxError, TypeError):
        if text.startswith(("[", "(", "{", "'", '"')):
            raise ConfigError(f"the value of the setting {name} is not a valid Python literal") from None
        return text


def _validate(name: str, value: object) -> None:
    if name in DJANGO_DATABASE_SETTINGS:
        if not isinstance(value, bool):
            raise ConfigError(f"the setting {name} must be True or False")
    elif similar := difflib.get_close_matches(name.upper(), DJANGO_DATABASE_SETTINGS, cutoff=_MIN_SIMILARITY_OF_TYPO):
        raise ConfigError(f"unknown setting {name}; did you mean {similar[0]}?")
    elif not name.isupper():
        raise ConfigError(f"unknown setting {name}; Django's settings are in upper case")
    elif name in _READ_AT_STARTUP:
        raise ConfigError(f"a replay cannot change the setting {name}; change it in the settings of the tests")


def _has_secret_key(value: object) -> bool:
    if isinstance(value, dict):
        return any(_SECRET_NAME.search(str(key).upper()) or _has_secret_key(item) for key, item in value.items())
    return isinstance(value, list | tuple) and any(map(_has_secret_key, value))
