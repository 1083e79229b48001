"""``guarantees`` for a lock: each client is a process that keeps its handle."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from fencepost.gate.engine.clients import FIRST_CLIENT, SECOND_CLIENT
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.lock_techniques.scripts import OBSERVER
from fencepost.gate.lock_techniques.trials import LockTrial, trial_after
from fencepost.gate.techniques.guarantees import Stated
from fencepost.model.base import Call
from fencepost.model.clients import ClientCall
from fencepost.model.history import Operation


class StatedOfHolders(Stated):
    clients: Sequence[int] = (FIRST_CLIENT, SECOND_CLIENT, OBSERVER)

    @contextmanager
    def trial(self, session: Session) -> Iterator[Trial]:
        with trial_after(session, ()) as trial:
            yield trial

    def call(self, trial: Trial, call: Call, client: int) -> Operation:
        assert isinstance(trial, LockTrial)
        return trial.make(ClientCall(Call(*call), client))
