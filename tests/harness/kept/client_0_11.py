"""Calls in which a program once differed from its model. To run this test, put it in stateful_tests/regressions/."""

from chaos.targets import Client
from model import client as model
from stateful_tests.network import answers_to
from stateful_tests.support import assert_same


def test_answers_to_matches_the_model(client, path):
    con = client.open_store(str(path))
    try:
        client.apply_event(con, seq=0, delta=7)
        result = answers_to(client, path, [b"EVENT 1 7\n"])
        assert_same(result, b"RESUME 0\nACK 1\n", "answers_to()")
        assert not con.in_transaction
        expected = model.State(
            checkpoint=(model.Checkpoint(1, 1, 14),),
            ledger=(
                model.Entry(0, 7),
                model.Entry(1, 7),
            ),
        )
        assert_same(Client.read_committed(path), expected, "rows")
    finally:
        con.close()
