"""Computes each password hash only once. Hashes are slow by design, and a login is replayed dozens of times."""

import functools
import hashlib
import sys
from collections.abc import Callable
from typing import Any

from fencepost.base.patching.attributes import patch_permanently

MIN_BCRYPT_ROUNDS = 4

RESULTS: dict[str, object] = {}
"""The hashes that are known, by call. ``warmup`` passes those of one replay on to the next."""

_HASHES = (
    ("hashlib", "pbkdf2_hmac"),
    ("hashlib", "scrypt"),
    ("bcrypt", "hashpw"),
    ("bcrypt", "checkpw"),
    ("argon2._password_hasher", "verify_secret"),
)


def remember_hashes() -> None:
    for module, name in _HASHES:
        if function := getattr(sys.modules.get(module), name, None):
            patch_permanently(sys.modules[module], name, _remembering(name, function))
    # With a random salt, no call would ever be repeated.
    if hashers := sys.modules.get("django.contrib.auth.hashers"):
        hasher = hashers.BasePasswordHasher
        patch_permanently(hasher, "salt", _constant(hasher.salt, hasher()))
    if bcrypt := sys.modules.get("bcrypt"):
        patch_permanently(bcrypt, "gensalt", _constant(bcrypt.gensalt, MIN_BCRYPT_ROUNDS))


def _remembering(name: str, function: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(function)
    def remembering(*arguments: Any, **options: Any) -> Any:
        key = hashlib.sha256(repr((name, arguments, options)).encode()).hexdigest()
        if key in RESULTS:
            return RESULTS[key]
        result = function(*arguments, **options)
        if isinstance(result, bytes | bool):
            RESULTS[key] = result
        return result

    return remembering


def _constant(function: Callable[..., Any], *arguments: object) -> Callable[..., Any]:
    result = function(*arguments)
    return lambda *_, **__: result
