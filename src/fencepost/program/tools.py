"""TRANSITIONAL: the old names of the runtime."""
# ruff: noqa: F401, PLC0414, RUF100

from typing import Any

from fencepost.program import idle, moments, signals, tasks, threads, versions
from fencepost.program.event_loops import AsyncCall
from fencepost.program.forks import beside_a_copy as beside_a_copy
from fencepost.program.forks import copied_within as copied_within
from fencepost.program.forks import in_a_copy as in_a_copy
from fencepost.program.signals import interrupted as interrupted
from fencepost.program.sqlite import before_statement as before_statement
from fencepost.program.sqlite import both_halfway as both_halfway
from fencepost.program.sqlite import killed as killed
from fencepost.program.sqlite import while_read as while_read
from fencepost.program.sqlite import while_written as while_written
from fencepost.program.tasks import meanwhile as meanwhile
from fencepost.program.threads import at_once as at_once
from fencepost.program.threads import in_two_threads as in_two_threads

Task = AsyncCall
Now = moments.MomentMatcher
ANSWER = moments.PSYCOPG_WAIT
at_return = moments.at_moment
returned = moments.nth_return
signalled = signals.signal_at_moment
beside = threads.preempt_at_moment
packages = versions.package_environment
until_quiet = None  # strace.py sets it


async def cancelled(call: Task, *moments: int, **options: Any) -> int:
    return await meanwhile(call, *moments, cancels=True, **{"watch_threads": until_quiet is None} | options)
