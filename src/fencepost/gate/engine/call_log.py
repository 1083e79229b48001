"""What has happened on the storage of a session since it was last restored."""

from dataclasses import dataclass, field

from fencepost.gate.engine.calling import Tickets
from fencepost.gate.violations.timeline import TimelineStep
from fencepost.model.base import Call, Ticket


@dataclass
class CallLog:
    """The steps so far, and the objects that their calls returned."""

    tickets: Tickets = field(default_factory=dict)
    completed: list[TimelineStep] = field(default_factory=list)
    """The steps that lead from a new storage to the present."""
    pending: list[TimelineStep] = field(default_factory=list)
    """The calls that have not returned yet, and remarks on them. They end the reproducer of a hang."""
    aborted: list[TimelineStep] = field(default_factory=list)
    """The last pending steps, if an exception such as ``SystemExit`` has ended them."""
    is_reproducible: bool = True
    """Whether repeating the steps reproduces the state. It does not during a race, or after a direct write."""

    def note_state_written_directly(self) -> None:
        """Record that the steps no longer lead to the state, so that they are not offered as a reproducer."""
        self.is_reproducible = False

    def has_tickets_for(self, call: Call) -> bool:
        """Return whether earlier calls returned all the objects that this call needs."""
        return all(argument in self.tickets for argument in call.arguments if isinstance(argument, Ticket))

    def during(self, step: TimelineStep) -> _Pending:
        """Return a context within which the step is pending."""
        return _Pending(self, step)


class _Pending:
    """Not a ``contextlib.contextmanager``: its call of ``next`` would count as a moment of the code under test."""

    def __init__(self, call_log: CallLog, step: TimelineStep) -> None:
        self._call_log = call_log
        self._step = step

    def __enter__(self) -> None:
        self._call_log.pending.append(self._step)
        self._call_log.aborted.clear()

    def __exit__(self, error_type: object, *_: object) -> None:
        self._call_log.pending.remove(self._step)  # not pop(): a call in another thread may have started since
        if error_type is not None:
            self._call_log.aborted.insert(0, self._step)
