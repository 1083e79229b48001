"""Finds out whether the code under test sets up its storage only once in each process; see ``ModuleState``.

The test is to use a new storage twice in one process. If the second time differs, and no longer does with the changed
variables put back, then those are restored along with the storage from now on.
"""

from fencepost.base.errors import ConfigError
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.snapshots import NEVER_OPENED
from fencepost.gate.target.module_state import Variable
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import WAIT, Call, Raised


def variables_to_restore(session: Session) -> list[Variable]:
    """Call this in a process in which the code under test has not run yet. It enters the session."""
    state = session.target.module_state
    model = session.target.model
    calls = list({call.function: call for call in model.actions(model.empty) if call.function != WAIT}.values())
    with session:
        first = _use(session, calls)
        changed = state.changed()
        if not changed or _use_new_storage(session, calls) == first:
            return []
        state.selected = changed
        return changed if _use_new_storage(session, calls) == first else []


def _use_new_storage(session: Session, calls: list[Call]) -> object:
    session.snapshots.restore(NEVER_OPENED)
    try:
        return _use(session, calls)
    except Violation, ConfigError:  # ``open`` itself has failed
        return None


def _use(session: Session, calls: list[Call]) -> object:
    """Make the calls. Return what must be the same each time: their errors, and how many parts the storage has."""
    session.clients.open()
    results = [session.invoker.call(call).result for call in calls if session.call_log.has_tickets_for(call)]
    errors = [result if isinstance(result, Raised) else None for result in results]
    return errors, len(session.storage.logical_content(session.snapshots.take().content))
