"""Lets several runners work on one computation, with the result that each would have got alone.

Design
------
There is no leader, and no message. Each runner goes through the same computation, and asks for the result of one task
after another, along with the tasks that are sure to follow. A task has a file in a common directory. Whoever locks the
file and finds it empty does the task, and writes the result there. A runner whose task is locked does a later one
meanwhile, and waits only if all of them are taken.

So a runner may join at any time: it catches up by reading. If one dies, its lock ends, and another does its task. All
see the same results, even of tasks that give another one each time.
"""

import hashlib
import pickle
from collections.abc import Callable, Hashable, Mapping
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from fcntl import LOCK_EX, LOCK_NB, lockf  # by name, since a session replaces the attribute of the module
from pathlib import Path
from typing import cast


@dataclass(frozen=True)
class SharedWork:
    directory: Path
    waiting: Callable[[], AbstractContextManager[object]] = nullcontext
    """Returns the context in which to wait for another runner."""

    def result_of_first[ResultT](self, tasks: Mapping[Hashable, Callable[[], ResultT]]) -> ResultT:
        """Return the result of the first task. The ``repr`` of its key must name a task in every process."""
        (key, task), *later = tasks.items()
        for other_key, other_task in later:
            if self._result(key, task, may_wait=False):
                break
            self._result(other_key, other_task, may_wait=False)
        pickled = self._result(key, task, may_wait=True)
        return cast("ResultT", pickle.loads(pickled))  # noqa: S301 - only our own processes write it

    def _result(self, key: Hashable, task: Callable[[], object], *, may_wait: bool) -> bytes:
        """Return the pickled result, or nothing if another runner has the task and ``may_wait`` is false."""
        with (self.directory / hashlib.sha256(repr(key).encode()).hexdigest()).open("a+b") as file:
            try:
                with self.waiting():
                    lockf(file, LOCK_EX if may_wait else LOCK_EX | LOCK_NB)  # unlike ``flock``, no fork inherits it
            except BlockingIOError:
                return b""
            file.seek(0)
            if not (pickled := file.read()):
                pickled = pickle.dumps(task())
                file.write(pickled)
            return pickled
