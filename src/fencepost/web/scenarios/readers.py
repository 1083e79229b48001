"""Lets a request of any test follow a race or a crash.

Such a *reader* has its own login and ids, so its rows are aligned with those of the incident, as for a pair. It is then
a follower like any other, except that it can only show harm. If it could refute an error, a few tests would fail where
the whole suite passes, with a finding that nobody can accept.
"""

import contextlib
from collections.abc import Callable
from dataclasses import replace

from fencepost.schedules.executions import Inconclusive
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.options import Declarations
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.changes import inserted_tables, without_times, without_values
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.preparation import testbed_with
from fencepost.web.execution.replayer import Replayer
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.scenarios.followers import FollowerFailure, Incident
from fencepost.web.scenarios.pairs.alignment import align


class Reader:
    """A reader, and what it does on the rows of its own test. Use it only while no testbed is set."""

    def __init__(
        self, replayer: Replayer, copy: Copy, declarations: Declarations, prepare: Callable[[Replayer], None]
    ) -> None:
        self._part = ActorPart(replayer)
        self._copy = copy
        self._declarations = declarations
        self._alone: RequestRun | None = None
        with contextlib.suppress(NotExamined, Inconclusive):
            prepare(replayer)
            with testbed_with(copy, replayer.recording.snapshot.tables, declarations) as testbed:
                self._alone = testbed.run(self._part)

    def failure_after(self, incident: Incident, run: RequestRun) -> FollowerFailure | None:
        """Return the harm that it shows, if any. ``run`` is that of the incident, on its own rows."""
        if self._alone is None or not self._works_in(self._alone):
            return None
        host = run.with_logs()
        created = inserted_tables(host.changes + incident.harm.missing)
        as_host, apart = (align(host, self._alone, keeps_user_apart=each, created=created) for each in (False, True))
        for alignment in [as_host] if as_host == apart else [as_host, apart]:
            guest = replace(self._part, translation=alignment.translation)
            with (
                contextlib.suppress(NotExamined, Inconclusive),
                testbed_with(self._copy, alignment.rows, self._declarations) as testbed,
            ):
                aligned = replace(incident, testbed=testbed)
                failure = aligned.failure_of(guest)
                if failure is not None and _end_alike(aligned.run(), run):
                    return failure
                if self._works_in(aligned.run(guest)):  # so it needs no user with other rights
                    break
        return None

    def _works_in(self, run: RequestRun) -> bool:
        response = run.results[-1].response
        return response is not None and response.code == self._part.replayer.recording.code


def _end_alike(one: RequestRun, other: RequestRun) -> bool:
    """Return whether two runs write the same cells. The rows that are added for a reader may change a race."""
    ours, theirs = (without_values(without_times(run.with_logs().changes)) for run in (one, other))
    return one.outlines == other.outlines and ours == theirs
