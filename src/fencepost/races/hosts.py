"""Gives each actor a thread, and all coroutines of a race one event loop."""

import asyncio
import contextlib
import functools
import inspect
import time
from collections.abc import Callable, Iterator, Sequence

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import like_builtin
from fencepost.races.django import as_request, separating_test_clients
from fencepost.races.helpers import for_actors, works_for_actors
from fencepost.schedules.actor import current_actor
from fencepost.schedules.coroutines import SharedLoop, SharedLoopHost
from fencepost.schedules.hosts import Host


@contextlib.contextmanager
def hosts_for(actors: Sequence[Callable[[], object]], loop: asyncio.AbstractEventLoop | None) -> Iterator[list[Host]]:
    """Yield a host for each actor. Without a ``loop``, coroutines run on one of Fencepost's own."""
    shared_loop = SharedLoop(loop)
    with _noting_sleeps(), separating_test_clients(), contextlib.ExitStack() as stack:
        hosts = [SharedLoopHost(_in_sandbox(as_request(actor)), shared_loop) for actor in actors]
        yield [stack.enter_context(contextlib.closing(host)) for host in hosts]


def awaiting(function: Callable[..., object], loop: asyncio.AbstractEventLoop | None) -> Callable[..., object]:
    """Return a plain function that awaits the result of this one on the actors' loop, if that is a coroutine.

    The sandbox applies to it.
    """

    @functools.wraps(function)
    def call(*arguments: object) -> object:
        result = function(*arguments)
        return SharedLoop(loop).run(result) if inspect.iscoroutine(result) else result

    return for_actors(call)


def _in_sandbox(actor: Callable[[], object]) -> Callable[[], object]:
    def call() -> object:
        works_for_actors.set(True)  # for good: the thread is the actor's own, and may go on to await the result
        return actor()

    return call


def _noting_sleeps() -> contextlib.AbstractContextManager[None]:
    """Tell the scheduler when an actor sleeps, so that it recognizes a polling loop after fewer rounds."""
    real_sleep = time.sleep

    def sleep(seconds: float, /) -> None:
        actor = current_actor()
        if actor and not actor.is_in_step:
            actor.note_sleep()
        real_sleep(seconds)

    return patched(time, "sleep", like_builtin(sleep))
