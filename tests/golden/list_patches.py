"""Prints what each part of Fencepost patches as it starts. This must be a process of its own, since many patches stay.

It leaves out libraries that the tests do not install, patches of single objects, and those that one technique, one
worker or one replay adds later.
"""

import importlib
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from types import FunctionType, ModuleType

from fencepost.base import heap
from fencepost.base.patching import attributes

# ruff: noqa: PLC0415 - Fencepost's modules must find the spies in place when they are imported
# ruff: noqa: SLF001 - only this program needs to look into a patch, or to prepare a checkpoint without an examiner

LIBRARIES = """
    aiosqlite asyncpg cachelib celery.app.task click django.contrib.auth.hashers django.core.cache.backends.locmem
    django.core.cache.backends.memcached django.core.mail.backends.smtp django.test django_tasks.backends.immediate
    dramatiq fakeredis flask httpx httpx2 huey multiprocessing.process pg8000 psycopg psycopg2 redis requests rq
    sqlalchemy.orm starlette.applications unittest.mock valkey
"""
IGNORED_PACKAGES = ("fencepost", "glob", "tempfile")
"""Which functions of ``os`` the last two keep in their classes depends on the version of Python."""

noted = defaultdict(set)


def note(owner: object, name: str) -> None:
    if isinstance(owner, ModuleType):
        noted[owner.__name__].add(name)
    elif isinstance(owner, type):
        noted[f"{owner.__module__}.{owner.__qualname__}"].add(name)


def note_functions(replacements: Iterable[FunctionType]) -> None:
    for function in replacements:
        module = function.__module__.lstrip("_")  # `io` or `_io`, depending on the version of Python
        if not function.__name__.endswith("xattr"):  # only Linux has these
            noted[f"{module}, wherever imported"].add(function.__name__)


def spy_on(owner: object, name: str, observe: Callable[..., None]) -> None:
    function = getattr(owner, name)

    def spy(*arguments: object, **options: object) -> object:
        observe(*arguments)
        return function(*arguments, **options)

    setattr(owner, name, spy)


def show(title: str) -> None:
    print("===", title)
    for owner, names in sorted(noted.items()):
        if owner.partition(".")[0] not in IGNORED_PACKAGES:
            print(f"{owner}:", *sorted(names))
    noted.clear()


def import_libraries() -> None:
    import django.conf

    django.conf.settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3"}}, USE_TZ=False)
    django.setup()
    for name in LIBRARIES.split():
        importlib.import_module(name)


def show_all(scratch: str) -> None:
    from fencepost.races.sandbox import RaceSandbox
    from fencepost.races.side_channels import noting_side_channels
    from fencepost.sandbox.confinement import Confinement
    from fencepost.sandbox.entry import watching_process
    from fencepost.sandbox.listeners import Listeners
    from fencepost.sandbox.permit import Permit
    from fencepost.sandbox.policy import Policy
    from fencepost.sandbox.runs import RunSandbox
    from fencepost.storage import guard
    from fencepost.storage.interception.django_client import DjangoClientInterceptor
    from fencepost.storage.interception.instruments import Instruments
    from fencepost.storage.redis.interceptor import RedisInterceptor
    from fencepost.web.adapters.orms.base import Address
    from fencepost.web.adapters.orms.sqlalchemy import SqlAlchemyRedirection
    from fencepost.web.data.recordings import OrmName
    from fencepost.web.plugin.base_revision.contacts import ContactRecorder
    from fencepost.web.recording.recorder import Recorder
    from fencepost.web.replay.messages import ReplaySetup
    from fencepost.web.replay.server import ForkServer

    sandbox = RunSandbox(Permit(directory=scratch), sys.exit, 0, Listeners(0, bytearray()), Confinement())
    with watching_process(sandbox):
        show("the sandbox of a run")
    with guard.installed(sandbox):
        show("the guard")
    with Instruments().installed(), DjangoClientInterceptor().installed(), RedisInterceptor().installed():
        show("the interceptors of the gate")
    with RaceSandbox(Policy()).watching():
        show("the sandbox of a race")
    with noting_side_channels(actor_count=2):
        show("the side channels of a race")
    with ContactRecorder(None).watching():
        show("the recorder of contacts, with --fencepost-changed")
    recorder = Recorder()
    with recorder.installed():
        show("the recorder, in the test process")
    assert recorder.results.failures == []

    address = Address(host=scratch, port=1, user="", password="", database="copy")  # nothing connects to it
    ForkServer(None, time.time(), None, [], {})._prepare(ReplaySetup(OrmName.DJANGO, address, {}, scratch))
    SqlAlchemyRedirection(address, {}, print)
    show("a checkpoint, for its replays")


if __name__ == "__main__":
    spy_on(attributes.patched, "__enter__", lambda patch: note(patch._owner, patch._name))
    spy_on(attributes, "patch_permanently", lambda owner, name, _value: note(owner, name))
    spy_on(attributes, "patched_everywhere", note_functions)
    spy_on(heap, "patch_all_modules", note_functions)
    import_libraries()
    show_all(scratch=sys.argv[1])
