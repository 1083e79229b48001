"""Passes the result of a call, and its tickets, from a fork to its parent."""

import pickle
from multiprocessing.connection import Connection

from fencepost.engine.fork import Fork
from fencepost.engine.session import Session
from fencepost.model.history import INDETERMINATE


def send_result(session: Session, pipe: Connection, result: object) -> bool:
    """In the fork: send a result. Return False, without sending, if it or a ticket cannot leave the process.

    The fork should then exit, so that its parent treats the call as killed.
    """
    try:
        message = pickle.dumps((result, session.progress.tickets))
        pickle.loads(message)  # noqa: S301 - some objects fail only when they are unpickled
    except Exception:  # noqa: BLE001 - pickling runs arbitrary code
        return False
    pipe.send_bytes(message)
    return True


def receive_result(session: Session, fork: Fork) -> object:
    """In the parent: return the next result, or ``INDETERMINATE`` if the fork exited. Copy the fork's tickets, too."""
    message = fork.receive()
    if message is None:
        return INDETERMINATE
    result, tickets = message
    session.progress.tickets.update(tickets)
    return result
