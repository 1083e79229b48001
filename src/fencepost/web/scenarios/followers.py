"""Asks the later requests of a test whether a wrong outcome matters.

Triage can only guess whether anything depends on a surplus row. A *follower* knows: it is a later request of the same
test that reads a table which this one writes. If it works after each correct run, but not after the race or the crash,
the harm is real.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from fencepost.schedules.executions import Schedule
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.replayer import Replayer
from fencepost.web.execution.testbed import RequestRun, Testbed


@dataclass(frozen=True)
class FollowerFailure:
    """A follower that fails after a harmful run, but not after a correct one. It is the last actor of both runs."""

    endpoint: str
    run: RequestRun
    reference: RequestRun


@dataclass(frozen=True)
class Followers:
    """The later requests of a test that use a table which the examined request writes."""

    replayers: Sequence[Replayer]
    prepare: Callable[[Replayer], None]
    """Points a follower at the copy. Most are never asked, so that is done on demand."""

    def broken_by(
        self, testbed: Testbed, parts: Sequence[ActorPart], schedule: Schedule, correct: Sequence[Sequence[ActorPart]]
    ) -> FollowerFailure | None:
        """Return the first follower that a run breaks.

        ``correct`` has the serial runs that are allowed. A follower that cannot be replayed says nothing.
        """
        for replayer in self.replayers:
            follower = ActorPart(replayer)
            with testbed.ignoring_obstacle([*parts, follower]):
                self.prepare(replayer)
                run = testbed.run(*parts, follower, schedule=schedule)
                if run.outlines[-1] == replayer.recording.code:
                    continue
                references = [testbed.run(*each, follower) for each in correct]
                if _is_broken(run, references, replayer.recording.code):
                    return FollowerFailure(replayer.recording.endpoint, run, references[0])
        return None


def _is_broken(run: RequestRun, references: Sequence[RequestRun], code: str) -> bool:
    """Return whether a follower works after a correct run, and answers differently after this one.

    A follower may name a row by the id that it had in the test. It then fails after any run.
    """
    responses = [reference.results[-1].response for reference in references]
    works = any(response is not None and response.code == code for response in responses)
    return works and all(run.outlines[-1] != reference.outlines[-1] for reference in references)
