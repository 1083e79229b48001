"""Reports the calls of those mocks and fakes that stand for an effect, and keeps all mocks from causing findings."""

import contextlib
import functools
import inspect
import re
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from types import FunctionType
from typing import Any

from fencepost.base.patching.attributes import patch_permanently
from fencepost.web.adapters.patchers import MOCK_MODULES, Replacement
from fencepost.web.adapters.tasks import celery
from fencepost.web.replay.effects.http import UNSAFE_METHODS, has_failed, report_request
from fencepost.web.replay.effects.mail import DATABASE_QUEUES
from fencepost.web.replay.effects.originals import may_leave_process
from fencepost.web.replay.effects.reporter import EffectReporter, mock_behind
from fencepost.web.replay.effects.tasks import queued_task
from fencepost.web.replay.messages import EffectKind, QueuedTask

# ruff: noqa: SLF001 - a mock has no public way to watch its calls, or to find its parent

_HTTP_PACKAGES = frozenset({"aiohttp", "httpx", "httpx2", "requests", "urllib3"})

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


@dataclass(frozen=True)
class Double:
    """What a mock or a fake stands for."""

    module: str
    names: tuple[str, ...]
    is_named: bool = False
    """Whether ``fencepost_effects`` names it."""
    task: Any = None
    """The Celery task that it is, or whose method it is."""
    original: Any = None
    """The real function, or else the nearest object on the way to it. None if the mock replaces nothing."""

    @property
    def name(self) -> str:
        return ".".join(self.names)

    @property
    def is_http(self) -> bool:
        return self.module.partition(".")[0] in _HTTP_PACKAGES

    @property
    def kind(self) -> EffectKind | None:
        if self.is_named:
            return EffectKind.CALL
        if not self.names:
            return None
        if self.is_http:
            return EffectKind.CALL if self.names[-1].upper() in {*UNSAFE_METHODS, "REQUEST"} else None
        return kind_of_effect(self.module, self.names)

    @property
    def is_guess(self) -> bool:
        """Whether nothing but its name suggests an effect."""
        return not (self.is_named or self.task is not None or may_leave_process(self.original))


def watch(reporter: EffectReporter, replacements: Sequence[Replacement], named: Sequence[object]) -> None:
    """Report the calls of mocks and fakes, for the rest of this process.

    ``named`` are the functions of ``fencepost_effects``, or what the test has put in their place.
    """
    doubles = {}
    for replacement in replacements:
        substitute = replacement.substitute
        is_named = any(function is replacement.original or function is substitute for function in named)
        double = Double(replacement.module, replacement.names, is_named, _task_of(replacement), replacement.original)
        if (mock := mock_behind(substitute)) is not None:
            doubles[id(mock)] = double
        elif type(substitute) is FunctionType and (double.kind is not None or lock_among(double.names)):
            watched = _watched(reporter, substitute, lambda _arguments, double=double: double)  # type: ignore[misc]
            patch_permanently(replacement.owner, replacement.attribute, watched)
    for name in MOCK_MODULES:
        if module := sys.modules.get(name):
            for mixin in (module.CallableMixin, module.AsyncMockMixin):
                _watch_mocks(reporter, mixin, doubles)


def _task_of(replacement: Replacement) -> Any:
    module = sys.modules.get("celery.app.task")
    for candidate in (replacement.owner, replacement.original):
        # Only `isinstance` sees through Celery's proxy for a task, but it would make any other lazy object load itself.
        is_proxy = type(candidate).__module__ == "celery.local"
        if module and (is_proxy or issubclass(type(candidate), module.Task)) and isinstance(candidate, module.Task):
            return celery.registered(candidate.app, candidate.name)
    return None


def _watch_mocks(reporter: EffectReporter, mixin: Any, doubles: Mapping[int, Double]) -> None:
    def begin_call(arguments: list[Any]) -> Double:
        mock = arguments.pop(0)
        double = _double_of(mock, doubles)
        if isinstance(mock.side_effect, Iterator) and not isinstance(mock.side_effect, _Results):
            mock.side_effect = _Results(reporter, double, mock.side_effect)
        return double

    patch_permanently(mixin, "_execute_mock_call", _watched(reporter, mixin._execute_mock_call, begin_call))


def _double_of(mock: Any, doubles: Mapping[int, Double]) -> Double:
    if mock._mock_wraps is not None:  # a spy: the real function runs, and its own effects count
        return Double("", ())
    names: list[str] = []
    while id(mock) not in doubles and mock._mock_new_parent is not None:
        if mock._mock_new_name != "()":
            names.insert(0, mock._mock_new_name)
        mock = mock._mock_new_parent
    root = doubles.get(id(mock), Double("", ()))
    original = functools.reduce(lambda owner, name: inspect.getattr_static(owner, name, owner), names, root.original)
    return Double(root.module, (*root.names, *names), root.is_named and not names, root.task, original)


class _Results:
    """An iterator over the results of a mock, which repeats the last one if that is safe.

    A ``side_effect`` list has enough results for the one run of its test. Another schedule may need more.
    """

    def __init__(self, reporter: EffectReporter, double: Double, results: Iterator[object]) -> None:
        self._reporter = reporter
        self._double = double
        self._results = results
        self._used: list[object] = []

    def __iter__(self) -> _Results:
        return self

    def __next__(self) -> object:
        with contextlib.suppress(StopIteration):
            self._used = [next(self._results)]
            return self._used[0]
        if not self._used or self._double.kind is None:  # to repeat a time or a random number would change the logic
            self._reporter.give_up(f"calls {self._double.name or 'a mock'} more often than its side_effect allows")
        return self._used[0]


def _watched(reporter: EffectReporter, function: Callable[..., Any], begin: Callable[[list[Any]], Double]) -> Any:
    """Wrap a test double, so that its calls are reported.

    ``begin`` identifies each call, and removes the arguments that are not the application's.

    The effect is reported after the call. One that raises an exception stands for an attempt that has failed.
    """

    @functools.wraps(function)
    def watched(*arguments: Any, **options: Any) -> Any:
        given = list(arguments)
        double = begin(given)
        with reporter.in_test_double(is_effect=double.kind is not None):
            result = function(*arguments, **options)
        _report(reporter, double, given, options, result)
        return result

    @functools.wraps(function)
    async def watched_async(*arguments: Any, **options: Any) -> Any:
        given = list(arguments)
        double = begin(given)
        with reporter.in_test_double(is_effect=double.kind is not None):
            result = await function(*arguments, **options)
        _report(reporter, double, given, options, result)
        return result

    return watched_async if inspect.iscoroutinefunction(function) else watched


def _report(
    reporter: EffectReporter, double: Double, arguments: list[Any], options: dict[str, Any], result: object
) -> None:
    sets_missing_key = bool(options.get("nx"))  # in Redis
    if lock := lock_among(double.names) or (double.name if sets_missing_key else ""):
        reporter.report_mocked_lock(lock)
    if double.kind is None:
        return
    if double.is_http:
        if not has_failed(result):
            report_request(reporter, *_method_and_url(double.names[-1], arguments, options), options)
        return
    given = {"*": arguments, **options}
    report = functools.partial(reporter.report, double.kind, double.name, given, is_guess=double.is_guess)
    if double.task is not None and double.names[-1] == "delay":
        report = functools.partial(report, task=_celery_task(double.task, arguments, options))
    elif double.task is not None and double.names[-1] == "apply_async":
        report = functools.partial(report, task=_celery_task(double.task, *arguments, **options))
    if double.name.endswith("on_commit") and "django.db.transaction" in sys.modules:
        sys.modules["django.db.transaction"].on_commit(report)
    else:
        report()


def _method_and_url(function: str, arguments: Sequence[Any], options: Mapping[str, Any]) -> tuple[str, str]:
    texts = [argument for argument in arguments if isinstance(argument, str)]  # without `self`
    method = function
    if function == "request":
        method = options.get("method") or (texts.pop(0) if texts else "")
    return method.upper(), str(options.get("url") or (texts[0] if texts else ""))


def kind_of_effect(module: str, names: Sequence[str]) -> EffectKind | None:
    """Guess from the name of a mocked function which effect the real one has, if any.

    ``names`` lead to the function, as in ``("stripe", "Charge", "create")``. The first comes from ``module``.
    """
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


def _celery_task(task: Any, /, *arguments: Any, **options: Any) -> QueuedTask | None:
    """Return the task for a call of ``apply_async``."""
    return queued_task(task.name, celery.loader(task, *arguments, **options))
