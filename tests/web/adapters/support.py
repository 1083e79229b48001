"""Records the requests that the adapter of a framework sees."""

import contextlib
from collections.abc import Iterator
from types import ModuleType
from typing import Any


@contextlib.contextmanager
def recorded_by(framework: Any, module: ModuleType) -> Iterator[list[Any]]:
    requests = []
    with framework.hook(lambda request: contextlib.nullcontext(requests.append(request)), module):
        yield requests
