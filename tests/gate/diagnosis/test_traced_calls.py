"""What a trace says about the commits of a call."""

import pytest

from fencepost.findings.data_layers import DataLayer
from fencepost.findings.traces import CallTrace, Event, Statement
from fencepost.gate.diagnosis.traced_calls import TracedCall
from fencepost.model.base import Call
from fencepost.model.history import Operation


def traced(*statements):
    events = [Event(Statement(sql, DataLayer.SQLITE), (), time_ns) for time_ns, sql in enumerate(statements)]
    return TracedCall(Operation(Call("move"), None, trace=CallTrace(events=events)), actor=0)


@pytest.mark.parametrize(
    ("statements", "commits"),
    [
        (["UPDATE a SET n = 1", "UPDATE b SET n = 1"], [{"a"}, {"b"}]),
        (["BEGIN", "UPDATE a SET n = 1", "UPDATE b SET n = 1", "COMMIT"], [{"a", "b"}]),
        (["BEGIN", "UPDATE a SET n = 1", "ROLLBACK"], []),
        (["BEGIN; UPDATE a SET n = 1", "UPDATE b SET n = 1; COMMIT"], [{"a", "b"}]),
        (
            ["SAVEPOINT x", "UPDATE a SET n = 1", "SAVEPOINT y", "RELEASE y", "UPDATE b SET n = 1", "RELEASE x"],
            [{"a", "b"}],
        ),
        (["BEGIN", "SAVEPOINT x", "UPDATE a SET n = 1", "RELEASE x"], []),
    ],
)
def test_writes_become_visible_when_their_transaction_commits(statements, commits):
    assert [commit.writes for commit in traced(*statements).commits] == commits


def test_a_call_of_a_stored_function_may_write():
    assert traced("SELECT n FROM a").only_reads
    assert not traced("SELECT n FROM a", "SELECT next_id()").only_reads
