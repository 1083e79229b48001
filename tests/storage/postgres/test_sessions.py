"""Looking at the sessions of other clients copes with a backend that exits meanwhile."""

from unittest.mock import Mock

import psutil

from fencepost.storage.postgres.sessions import are_advisory_locks_settled


def test_a_lock_holder_that_exits_while_its_state_is_read_has_not_settled(monkeypatch):
    connection = Mock()
    connection.execute().fetchall.return_value = [(12345, True)]
    monkeypatch.setattr(psutil, "Process", Mock(side_effect=ProcessLookupError))
    assert not are_advisory_locks_settled(connection)
