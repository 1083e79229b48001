"""``parse_line``, ``replay`` and ``open_store`` of ``client.py``."""

import sqlite3
from contextlib import closing, suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chaos.targets import Client
from model import client as model
from model.calls import Call
from model.comparison import assert_same
from stateful_tests.cases.effort import examples
from stateful_tests.execution.call_log import CALL_LOG
from stateful_tests.execution.database import result_of, run_sql

# parse_line

EVENTS = st.tuples(
    st.integers(0, 20) | st.sampled_from([10**54, 10**57]),  # the longest line, and one that is too long
    st.integers(-20, 20) | st.sampled_from([-1001, -1000, 1000, 1001]),
)
TYPOS = [b"0", b"+", b"-", b"_", b" ", b"\t", b"\r", b"\n", b"e", "\N{ARABIC-INDIC DIGIT ONE}".encode(), b""]


def check_line(client, line):
    if len(line) == model.MAX_LINE_BYTES + 1:
        return  # the exercise does not say whether the LF counts
    CALL_LOG.start_over()
    event = model.parse_line(line)
    expected = model.Error.BAD_LINE if event is None else tuple(event)
    result = result_of(lambda: client.parse_line(line), model.Error)
    pair = tuple(result) if isinstance(result, tuple) else result  # it may be a named tuple
    assert_same(pair, expected, f"parse_line({line!r})")


@examples(25)
@given(event=EVENTS)
def test_a_line_and_every_typo_in_it_are_parsed_as_the_model_does(client, event):
    line = model.format_line(*event)
    check_line(client, line)
    for position in range(len(line) + 1):
        for typo in TYPOS:
            for changed in (line[:position] + typo + line[position:], line[:position] + typo + line[position + 1 :]):
                check_line(client, changed)


def test_a_bad_line_is_a_value_error(client):
    assert issubclass(client.BadLine, ValueError)


# replay


@examples(50)
@given(first=st.integers(0, 10), length=st.integers(1, 128), limit=st.integers(1, 16), delta=st.integers(-9, 9))
def test_replay_returns_the_events_after_the_cursor_unless_the_next_one_is_gone(client, first, length, limit, delta):
    log = [(seq, seq * delta % 1000) for seq in range(first, first + length)]
    for cursor in range(-1, first - 1):
        CALL_LOG.start_over()
        with pytest.raises(client.ResyncRequired):
            client.replay(log, cursor, limit)
    for cursor in range(first - 1, first + length):
        CALL_LOG.start_over()
        assert client.replay(log, cursor, limit) == [(seq, delta) for seq, delta in log if seq > cursor][:limit]


def test_replay_sees_a_log_that_has_been_changed_in_place(client):
    log = [(seq, 1) for seq in range(10, 20)]
    client.replay(log, 9, 1)
    log[:] = [(seq, 5) for seq in range(10)]
    assert client.replay(log=log, cursor=3, limit=1) == [(4, 5)]


@pytest.mark.parametrize("seqs", [[], [0, 2], [0, 2, 1, 3], [0, 0, 1], range(129)], ids=str)
def test_a_log_has_1_to_128_consecutive_events(client, seqs):
    with pytest.raises(Exception if seqs else ValueError):  # the exercise names the error only for an empty log
        client.replay([(seq, 1) for seq in seqs], 0, 16)


def test_replay_returns_at_most_16_events(client):
    events = []
    with suppress(ValueError):
        events = client.replay([(seq, 1) for seq in range(40)], -1, 17)
    assert len(events) <= 16


# open_store


def test_a_new_store_is_the_file_at_the_path_and_has_no_implicit_transactions(client, path):
    with closing(client.open_store(str(path))) as con:
        assert con.isolation_level is None
    assert_same(Client.read_committed(path), model.State(), "rows")


def test_seq_is_the_key_of_the_ledger(client, path):
    with closing(client.open_store(str(path))) as con, pytest.raises(sqlite3.IntegrityError):
        con.execute("INSERT INTO ledger (seq, delta) VALUES (5, 1), (5, 2)")


def test_a_ledger_without_its_checkpoint_is_kept(client, path):
    run_sql(path, "CREATE TABLE ledger AS SELECT 0 AS seq, 7 AS delta")
    with suppress(Exception):  # the exercise does not say whether such a file can be opened
        client.open_store(str(path)).close()
    with closing(sqlite3.connect(path)) as con:
        assert con.execute("SELECT seq, delta FROM ledger").fetchall() == [(0, 7)]


def test_the_parameters_have_the_names_of_the_exercise(client, path):
    with closing(client.open_store(path=str(path))) as con:
        assert client.parse_line(data=b"EVENT 0 7\n") == (0, 7)
        assert client.consume_line(con=con, data=b"EVENT 0 7\n") == b"ACK 0\n"
        assert client.apply_event(con=con, seq=1, delta=5, fault=None) is True


def test_a_long_ledger_forgets_no_event(programs):
    ledger = tuple(model.Entry(seq, 1) for seq in range(20_000))
    with programs["client"].database(model.State((model.Checkpoint(1, 19_999, 20_000),), ledger)) as database:
        for call in (Call("apply_event", 20_000, 1), Call("apply_event", 0, 1), Call("apply_event", 0, 2)):
            database.check_call(call)
