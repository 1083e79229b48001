"""The event loops of an instance: one for each thread, as long as it has handles; and what is left in them."""

import asyncio
import inspect
import threading
from pathlib import Path
from typing import Any

from fencepost.drivers.threads import ENGINE_THREAD_PREFIX
from fencepost.engine.stopwatch import under_way
from fencepost.transitional import instruments


class Loops(dict[int, asyncio.Runner]):
    """``left``: what goes on when all handles are closed, if somebody looks. ``usual``: what always does."""

    left: set[str] | None = None
    usual = frozenset[str]()

    def awaited(self, value: Any) -> Any:
        """What a function has returned; if that must be awaited, what comes of it."""
        if not inspect.isawaitable(value):
            return value
        loop = self.setdefault(threading.get_ident(), asyncio.Runner()).get_loop()
        instruments.clock.skip_async_sleeps(loop, task := asyncio.ensure_future(value, loop=loop))
        return loop.run_until_complete(task)

    def end(self, storage: Any, folder: Path) -> None:
        """Close the loop of this thread."""
        if threading.get_ident() in self:
            if self.left is not None:
                self.left |= self.awaited(self._still_at_work(storage, folder))
            loop = (runner := self.pop(threading.get_ident())).get_loop()
            has_work = any(getattr(loop, name, True) for name in ("_ready", "_asyncgens", "_default_executor"))
            with under_way("asyncio.run(main())"):  # it ends once its tasks have
                (runner if has_work or asyncio.all_tasks(loop) else loop).close()
            asyncio.set_event_loop(None)

    async def _still_at_work(self, storage: Any, folder: Path) -> set[str]:
        """What does not end within half a second, unless it never does."""
        left, ours = set[str](), (ENGINE_THREAD_PREFIX, "MainThread", "asyncio_", "AnyIO")
        for _ in range(50):
            is_left = {
                "a task is left": len(asyncio.all_tasks()) > 1,
                "a thread is left": not all(each.name.startswith(ours) for each in threading.enumerate()),
                "a session is left on the server": hasattr(storage, "is_used") and storage.is_used(folder),
            }
            if not (left := {what for what, is_so in is_left.items() if is_so} - self.usual):
                break
            await asyncio.sleep(0.01)
        return left
