"""Runs one schedule at a time, with a replay for each actor."""

import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from functools import partial
from typing import cast

from fencepost.races.callbacks import Invariant
from fencepost.races.executor import Executor
from fencepost.races.observations import Observation
from fencepost.schedules.executions import Execution
from fencepost.schedules.independence import Independence
from fencepost.schedules.strategies import Chooser, without_preemption
from fencepost.schedules.threads import ThreadHost
from fencepost.storage.database import Contents
from fencepost.storage.postgres.database import PostgresSeed
from fencepost.web.execution.actors import ActorPart, ActorResult, Relay, SharedState
from fencepost.web.execution.prefixes import EndState, Prefixes, Resumption, is_resumable


class ReplayExecutor(Executor):
    """An executor whose actors relay replays, and which checks the user's invariants after each run."""

    def __init__(
        self,
        seed: PostgresSeed,
        parts: Sequence[ActorPart],
        independence: Independence,
        *,
        invariant: Invariant | None,
        prefixes: Prefixes,
        note_run: Callable[[Observation], None],
    ) -> None:
        self.may_resume = False
        """Whether any run may begin with a prefix. One without checks always may: it repeats a whole serial order."""
        self._resumes_this_run = False
        self._seed = seed
        self._parts = parts
        self._first = parts[0]
        self._prefixes = prefixes
        self._note_run = note_run
        self._shared = SharedState()
        self._skipped_s = 0.0
        """How long the prefix of the current run has taken, if the run has resumed."""
        self._thread_hosts = [ThreadHost(partial(self._act, part)) for part in parts]
        super().__init__(seed, self._thread_hosts, independence, invariant=invariant)

    def close(self) -> None:
        for host in self._thread_hosts:
            host.close()

    def run(self, choose: Chooser, only: Collection[int] | None = None, *, checks: bool = True) -> Execution:
        self._resumes_this_run = self.may_resume or not checks
        execution = super().run(choose, only, checks=checks)
        for outcome in execution.outcomes.values():
            if outcome.error is not None:  # that of the application is a response
                raise outcome.error
        ahead_s = self._skipped_s + max(part.delay_s for part in self._parts)
        self.latest = replace(self.latest, started=self.latest.started - ahead_s)  # as its clocks have seen it
        self._note_run(self.latest)
        return execution

    def _execute(self, choose: Chooser, only: Collection[int] | None) -> Execution:
        parts = self._parts_of(self.actors if only is None else only)
        resumption = self._prefixes.take(parts, choose) if self._resumes_this_run else None
        if resumption is not None:
            rest = self._resume(resumption)
            execution = resumption.joined_with(rest)
            if not resumption.may_have_misled(rest):
                return execution
            self._seed.restore(self._written_tables(step.footprint for step in execution.steps))
        self._skipped_s = 0
        self._shared = SharedState()
        return super()._execute(choose, only)

    def _resume(self, resumption: Resumption) -> Execution:
        """Put back what a prefix has left, and run the last actor."""
        end_state = resumption.end_state
        self._first.replayer.discard_written_files()  # those of the last run; the prefix has written none
        self._seed.resume(end_state.changed, end_state.drawn_ids)
        self._skipped_s = end_state.elapsed_s
        self._shared = end_state.shared.copy()
        self._shared.started = time.monotonic() - end_state.elapsed_s
        return super()._execute(without_preemption, [resumption.actor])

    def _checked(self, observation: Observation, changed: Contents) -> Observation:
        self._keep_as_prefix(observation, changed)  # first, since an invariant may write to a cache
        observation = super()._checked(observation, changed)
        has_failed = any(outcome.error for outcome in observation.execution.outcomes.values())
        if has_failed or self._first.checks_invariants or not self._first.replayer.recording.invariants:
            return observation
        check = ActorPart(self._first.replayer, checks_invariants=True)
        outcome = self._call("an invariant", partial(self._act, check), changed)
        if outcome.error is not None:
            raise outcome.error
        return replace(observation, violations=cast("ActorResult", outcome.value).violations)

    def _keep_as_prefix(self, observation: Observation, changed: Contents) -> None:
        execution = observation.execution
        has_left_more = self._shared.redis.is_in_use or self._first.replayer.has_written_files()
        if has_left_more or not self._seed.can_resume or not is_resumable(execution):
            return
        end_state = EndState(
            changed=_sharing_rows(changed, self._seed.contents),
            drawn_ids=observation.drawn_ids,
            shared=self._shared.copy(),
            elapsed_s=time.monotonic() - self._shared.started,
        )
        self._prefixes.add(self._parts_of(execution.outcomes), execution, end_state)

    def _parts_of(self, actors: Collection[int]) -> dict[int, ActorPart]:
        return {actor: self._parts[actor] for actor in sorted(actors)}

    def _act(self, part: ActorPart) -> ActorResult:
        return Relay(part, self._shared).run()


def _sharing_rows(changed: Contents, seed: Contents) -> Contents:
    """Return equal contents in which the unchanged rows take no memory of their own."""
    known = {row: row for table in changed for row in seed[table]}
    return {table: [known.get(row, row) for row in rows] for table, rows in changed.items()}
