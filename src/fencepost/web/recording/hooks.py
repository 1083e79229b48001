"""The list of all adapters, whose hooks report to a recorder."""

import functools
import sys
from collections.abc import Callable, Iterator

from fencepost.base.patching.imports import ModulePatch
from fencepost.web.adapters.direct.drivers import Observe, driver_hooks
from fencepost.web.adapters.frameworks import django as django_requests
from fencepost.web.adapters.frameworks import flask, starlette
from fencepost.web.adapters.orms import django as django_orm
from fencepost.web.adapters.orms import sqlalchemy
from fencepost.web.adapters.orms.base import Trace
from fencepost.web.adapters.tasks import commands
from fencepost.web.adapters.tasks.registry import QUEUES
from fencepost.web.data.units import Record
from fencepost.web.recording import redis
from fencepost.web.recording.traces import RequestTrace


def hooks_for(
    record: Record, trace: Trace, observe: Observe, current_trace: Callable[[], RequestTrace | None]
) -> Iterator[tuple[str, ModulePatch]]:
    """Yield the hooks into the frameworks, the queues, the ORMs, their drivers and Redis, each with its module."""
    for framework in (django_requests, flask, starlette):
        yield framework.MODULE, functools.partial(framework.hook, record)
    for adapter in (commands, *QUEUES):
        for module in adapter.MODULES:
            yield module, functools.partial(adapter.hook, record)
    for orm in (django_orm, sqlalchemy):
        yield orm.MODULE, functools.partial(orm.hook, trace)
    yield from driver_hooks(observe)
    for module in redis.MODULES:
        yield module, functools.partial(redis.hook, current_trace)


def is_orm_imported() -> bool:
    return any(orm.MODULE in sys.modules for orm in (django_orm, sqlalchemy))
