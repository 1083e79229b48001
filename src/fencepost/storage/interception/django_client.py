"""Makes Django's test client raise only the exception of its own, current request.

It learns of exceptions from a global signal, and keeps one until it has raised it. So it would also raise those of a
client in another thread, or of an earlier request that was cut short. No real client does that.
"""

import contextlib
import functools
from collections.abc import Iterator
from contextvars import ContextVar
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.private import patched_on_import
from fencepost.storage.interception.base import Interceptor

_requesting_client: ContextVar[object] = ContextVar("requesting_client", default=None)


class DjangoClientInterceptor(Interceptor):
    """Patches ``django.test.Client``, if the code under test imports it."""

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        with patched_on_import("django.test.client", _isolating_clients):
            yield


@contextlib.contextmanager
def _isolating_clients(module: Any) -> Iterator[None]:
    request = module.Client.request
    store_exception = module.ClientMixin.store_exc_info

    @functools.wraps(request)
    def isolated_request(self: Any, **environment: Any) -> Any:
        self.exc_info = None
        token = _requesting_client.set(self)
        try:
            return request(self, **environment)
        finally:
            _requesting_client.reset(token)

    def store_own_exception(self: Any, **details: Any) -> None:
        if _requesting_client.get() in (self, None):
            store_exception(self, **details)

    with (
        patched(module.Client, "request", isolated_request),
        patched(module.ClientMixin, "store_exc_info", store_own_exception),
    ):
        yield
