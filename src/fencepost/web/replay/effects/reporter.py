"""What the hooks for all kinds of effects have in common."""

import contextlib
import contextvars
import sys
from collections.abc import Callable, Iterator, Mapping
from types import FunctionType, ModuleType
from typing import Any, NoReturn

import pytest

from fencepost.findings.traces import EffectCall
from fencepost.program.attributes import patch_permanently
from fencepost.program.effect_log import describe_arguments, idempotency_key
from fencepost.program.imports import when_imported
from fencepost.web.adapters.patchers import MOCK_MODULES
from fencepost.web.adapters.stacks import request_stack
from fencepost.web.replay.link import Link
from fencepost.web.replay.messages import Effect, EffectKind, MockedLock, QueuedTask


class EffectReporter:
    def __init__(self, link: Link) -> None:
        self._link = link
        self._is_within_effect = contextvars.ContextVar("is_within_effect", default=False)

    def report(
        self,
        kind: EffectKind,
        name: str,
        arguments: Mapping[str, Any],
        key: str = "",
        task: QueuedTask | None = None,
    ) -> None:
        """Take a step with an effect. ``key`` is its idempotency key, unless that is among the arguments."""
        if not self._is_within_effect.get():
            call = EffectCall(name, tuple(describe_arguments(arguments)), key or idempotency_key(dict(arguments)))
            self._link.ask(Effect(kind, call, request_stack(), task))

    def report_mocked_lock(self, name: str) -> None:
        self._link.ask(MockedLock(name))

    @contextlib.contextmanager
    def in_test_double(self, *, is_effect: bool) -> Iterator[None]:
        """Run a mock or a fake. If it stands for an effect, those that it has in turn do not count.

        Its assertions describe the one run of its test. That another schedule violates them says nothing about the
        application, so the replay must not continue with that error.
        """
        token = self._is_within_effect.set(is_effect or self._is_within_effect.get())
        try:
            yield
        except (AssertionError, pytest.fail.Exception):
            self.give_up("fails an assertion in a mock of its test")
        finally:
            self._is_within_effect.reset(token)

    def give_up(self, reason: str) -> NoReturn:
        self._link.give_up(reason)


def on_import(name: str, hook: Callable[[Any], None]) -> None:
    """Call ``hook`` with a module, now or as soon as it is imported."""

    def patch(module: ModuleType) -> contextlib.nullcontext[None]:
        hook(module)
        return contextlib.nullcontext()

    when_imported(name, patch)


def patch_unless_mocked(owner: Any, name: str, method: Callable[..., Any]) -> None:
    """Leave a mock of the test in place. The test may depend on its result, and mocks are watched anyway."""
    if not is_mock(owner) and not is_mock(getattr(owner, name, None)):
        patch_permanently(owner, name, method, create=True)


def is_mock(value: object) -> bool:
    return mock_behind(value) is not None


def mock_behind(value: Any) -> Any:
    """Return the value if it is a mock, the mock to which it delegates if ``autospec`` has made it, or else None."""
    if type(value) is FunctionType:
        value = vars(value).get("mock")
    classes = tuple(sys.modules[name].NonCallableMock for name in MOCK_MODULES if name in sys.modules)
    return value if issubclass(type(value), classes) else None  # `isinstance` would make a lazy object load itself
