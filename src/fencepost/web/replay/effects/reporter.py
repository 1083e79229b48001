"""What the hooks for all kinds of effects have in common."""

import contextlib
import contextvars
import sys
from collections.abc import Callable, Iterator, Mapping
from types import FunctionType
from typing import Any, NoReturn

import pytest

from fencepost.base.effect_calls import describe_arguments, idempotency_key
from fencepost.base.patching.attributes import patch_permanently
from fencepost.base.private import Library
from fencepost.findings.traces import EffectCall
from fencepost.web.adapters.patchers import MOCK_MODULES
from fencepost.web.adapters.stacks import request_stack
from fencepost.web.replay.link import ExaminerLink
from fencepost.web.replay.messages import Effect, EffectKind, MockedLock, QueuedTask


class EffectReporter:
    """Sends the effects of a replay to the examiner, except those that are part of another effect."""

    def __init__(self, link: ExaminerLink) -> None:
        self.link = link
        self._is_within_effect = contextvars.ContextVar("is_within_effect", default=False)

    def report(
        self,
        kind: EffectKind,
        name: str,
        arguments: Mapping[str, Any],
        key: str = "",
        task: QueuedTask | None = None,
        *,
        is_guess: bool = False,
    ) -> None:
        """Take a step with an effect. ``key`` is its idempotency key, unless that is among the arguments."""
        if not self._is_within_effect.get():
            call = EffectCall(name, tuple(describe_arguments(arguments)), key or idempotency_key(dict(arguments)))
            self.link.ask(Effect(kind, call, request_stack(), task, is_guess))

    def report_mocked_lock(self, name: str) -> None:
        self.link.ask(MockedLock(name))

    @contextlib.contextmanager
    def in_test_double(self, *, is_effect: bool) -> Iterator[None]:
        """Run a mock or a fake. If it stands for an effect, those that it has in turn do not count.

        Its assertions describe the one run of its test. That another schedule violates them says nothing about the
        application, so the replay must not continue with that error.
        """
        token = self._is_within_effect.set(is_effect or self._is_within_effect.get())
        try:
            yield
        except AssertionError, pytest.fail.Exception:
            self.give_up("fails an assertion in a mock of its test")
        finally:
            self._is_within_effect.reset(token)

    def give_up(self, reason: str) -> NoReturn:
        self.link.give_up(reason)


def patch_unless_mocked(module: Any, owner: Any, name: str, method: Callable[..., Any]) -> None:
    """Patch a class that was found in ``module``, where the test may have put a mock, or a fake with fewer methods.

    A mock stays in place. The test may depend on its result, and mocks are watched anyway.
    """
    if not is_mock(owner) and not is_mock(getattr(owner, name, None)):
        library = Library.of(owner)
        is_fake = library is None or library != Library.of(module)
        patch_permanently(owner, name, method, create=is_fake)


def is_mock(value: object) -> bool:
    return mock_behind(value) is not None


def mock_behind(value: Any) -> Any:
    """Return the value if it is a mock, the mock to which it delegates if ``autospec`` has made it, or else None."""
    if type(value) is FunctionType:
        value = vars(value).get("mock")
    classes = tuple(sys.modules[name].NonCallableMock for name in MOCK_MODULES if name in sys.modules)
    return value if issubclass(type(value), classes) else None  # `isinstance` would make a lazy object load itself
