"""Tells from the name of a mocked function whether the real one has an effect, or takes a lock."""

import re
from collections.abc import Sequence

from fencepost.web.replay.effects.mail import DATABASE_QUEUES
from fencepost.web.replay.messages import EffectKind

_WORD = re.compile(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])")

_LOCAL_MODULES = ("django.dispatch", "blinker", "flask", "werkzeug", "procrastinate", "pgqueuer", *DATABASE_QUEUES)
"""What these send or enqueue stays in the process, or in the transaction."""
_QUEUE_METHODS = frozenset({"apply_async", "send_task", "send_with_options", "delay_on_commit"})
_QUEUE_VERBS = frozenset({"enqueue", "publish"})
_MESSAGE_VERBS = frozenset({"send", "sendmail", "resend", "notify"})
_PAYMENT_VERBS = frozenset({"charge", "pay", "refund"})
_GENERAL_VERBS = frozenset({"capture", "create", "execute", "handle", "issue", "make", "process", "send", "take"})
_PAYMENT_NOUNS = frozenset({"charge", "payment", "payout", "refund", "transfer"})
_LOCK_NOUNS = frozenset({"flock", "lock", "lockf", "mutex", "redlock", "semaphore", "setnx"})
_STRIPE_VERBS = frozenset({"capture", "confirm", "create"})


def kind_of_effect(module: str, names: Sequence[str]) -> EffectKind | None:
    """``names`` lead to the function, as in ``("stripe", "Charge", "create")``. The first comes from ``module``."""
    *owners, function = names
    words = _words(function)
    if not words or any(f"{module}.".startswith(f"{local}.") for local in _LOCAL_MODULES):
        return None
    verb, *objects = words
    objects = objects or _words("".join(owners[-1:]))  # `Payment.create` is like `create_payment`
    if verb in _PAYMENT_VERBS or (verb in _GENERAL_VERBS and _PAYMENT_NOUNS.intersection(objects[-1:])):
        return EffectKind.CALL
    if module.partition(".")[0] == "stripe":
        return EffectKind.CALL if verb in _STRIPE_VERBS else None
    if function in _QUEUE_METHODS or verb in _QUEUE_VERBS or (function == "delay" and owners):
        return EffectKind.TASK
    return EffectKind.MAIL if verb in _MESSAGE_VERBS else None


def lock_among(names: Sequence[str]) -> str:
    """Return the name of the lock that a function seems to use, if any. ``lock_account`` is none."""
    for end, name in enumerate(names, start=1):
        adds_to_cache = name == "add" and end == len(names) and "cache" in _words("_".join(names))
        if adds_to_cache or _LOCK_NOUNS.intersection(_words(name)[-1:]):
            return ".".join(names[:end])
    return ""


def _words(name: str) -> list[str]:
    return [word.lower() for word in _WORD.findall(name)]
