import pytest

from fencepost.schedules.footprints import OPAQUE, Space
from fencepost.schedules.independence import Independence
from fencepost.storage.sql.effects import Isolation
from fencepost.storage.sql.transactions import Completion, ConnectionState
from tests.storage.sql.shop import shop_analyzer, show

ANALYZER = shop_analyzer()
UPDATE = "UPDATE item SET stock = 0 WHERE id = 1"


def execute(session, *statements, in_transaction=True, **completion):
    """Return the footprint and the details of the last statement, to which the keywords apply."""
    for sql in statements[:-1]:
        session.complete(ANALYZER.effects(sql), Completion(in_transaction=True))
    return session.complete(ANALYZER.effects(statements[-1]), Completion(in_transaction=in_transaction, **completion))


def touched(footprint, space, *, writes=True):
    return show(access.region for access in footprint if access.space is space and access.writes == writes)


def is_step(session, sql):
    return session.is_step(ANALYZER.effects(sql))


def test_a_write_takes_locks_and_its_commit_changes_the_data():
    session = ConnectionState()
    footprint, details = execute(session, "BEGIN", UPDATE)
    assert (touched(footprint, Space.LOCK), touched(footprint, Space.DATA)) == ("item[id=1]", "")
    assert details.in_transaction
    footprint, details = execute(session, "COMMIT", in_transaction=False)
    assert (touched(footprint, Space.LOCK), touched(footprint, Space.DATA)) == ("item[id=1]", "item[id=1]")
    assert (details.in_transaction, details.rolled_back) == (False, False)


@pytest.mark.parametrize(
    ("sql", "completion"),
    [
        ("ROLLBACK", {"in_transaction": False}),
        ("ROLLBACK AND CHAIN", {}),
        ("ROLLBACK TO SAVEPOINT a", {}),
        ("COMMIT", {"in_transaction": False, "failed": True}),
        ("SELECT 1 / 0", {"failed": True}),
    ],
)
def test_locks_are_released_without_a_change_of_data(sql, completion):
    session = ConnectionState()
    execute(session, "BEGIN", "SAVEPOINT a", UPDATE)
    assert is_step(session, sql)
    footprint, _ = execute(session, sql, **completion)
    assert (touched(footprint, Space.LOCK), touched(footprint, Space.DATA)) == ("item[id=1]", "")


@pytest.mark.parametrize(("recovery", "committed"), [((), ""), (("ROLLBACK TO a",), "item[id=1]")])
def test_a_failed_transaction_commits_only_after_a_rollback_to_a_savepoint(recovery, committed):
    session = ConnectionState()
    execute(session, "BEGIN", UPDATE, "SAVEPOINT a", "SELECT 1 / 0", failed=True)
    footprint, details = execute(session, *recovery, "COMMIT", in_transaction=False)
    assert touched(footprint, Space.DATA) == committed
    assert details.rolled_back == (not committed)


def test_commit_and_chain_commits_and_takes_a_new_snapshot():
    session = ConnectionState()
    footprint, _ = execute(session, "BEGIN ISOLATION LEVEL REPEATABLE READ", UPDATE, "COMMIT AND CHAIN")
    assert touched(footprint, Space.DATA) == "item[id=1]"
    assert is_step(session, "SELECT 1")
    assert touched(execute(session, "SELECT 1")[0], Space.DATA, writes=False) == "*"
    assert touched(execute(session, "SELECT 1")[0], Space.DATA, writes=False) == ""


SERIALIZABLE_BY_DEFAULT = "SET default_transaction_isolation TO 'SERIALIZABLE'"


@pytest.mark.parametrize(
    ("statements", "expected"),
    [
        (["START TRANSACTION READ ONLY, ISOLATION LEVEL /* c */ SERIALIZABLE"], "serializable"),
        (["BEGIN; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"], "repeatable read"),
        (["BEGIN", "SET LOCAL transaction_isolation = 'repeatable read'"], "repeatable read"),
        (["BEGIN ISOLATION LEVEL SERIALIZABLE", "COMMIT"], "read committed"),
        (["BEGIN", "SET application_name = 'isolation level serializable'"], "read committed"),
        (["BEGIN", SERIALIZABLE_BY_DEFAULT], "read committed"),
        (["BEGIN", SERIALIZABLE_BY_DEFAULT, "COMMIT"], "serializable"),
        (["BEGIN", SERIALIZABLE_BY_DEFAULT, "ROLLBACK"], "read committed"),
        (["BEGIN", "SET LOCAL default_transaction_isolation = serializable", "COMMIT"], "read committed"),
        (["SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ", "COMMIT"], "repeatable read"),
        ([SERIALIZABLE_BY_DEFAULT, "COMMIT", "RESET ALL", "COMMIT"], "read committed"),
        ([SERIALIZABLE_BY_DEFAULT, "COMMIT", "RESET ALL", "ROLLBACK TO a", "COMMIT"], "serializable"),
        (["SELECT set_config('default_transaction_isolation', $1, false)", "COMMIT"], "serializable"),
    ],
)
def test_the_isolation_level_is_followed(statements, expected):
    _, details = execute(ConnectionState(), *statements, UPDATE)
    assert details.isolation is Isolation(expected)


def test_a_script_runs_at_the_level_that_it_sets():
    footprint, _ = execute(ConnectionState(), f"BEGIN ISOLATION LEVEL SERIALIZABLE; {UPDATE}")
    assert touched(footprint, Space.SERIALIZATION) == "*"


@pytest.mark.parametrize("sql", ["BEGIN", "SELECT 1", "COMMIT", "SAVEPOINT a", "FETCH c", "DISCARD ALL"])
def test_a_statement_that_no_other_actor_can_notice_is_no_step(sql):
    session = ConnectionState()
    execute(session, "BEGIN")
    assert not is_step(session, sql)
    assert not execute(session, sql, in_transaction=sql != "COMMIT")[0]


def test_the_end_of_an_opaque_transaction_is_opaque():
    session = ConnectionState()
    execute(session, "BEGIN", "LOCK item")
    assert OPAQUE in session.close()
    assert OPAQUE in execute(session, "FETCH c")[0]
    assert OPAQUE in execute(session, "ROLLBACK", in_transaction=False)[0]
    assert OPAQUE not in execute(session, UPDATE)[0]


@pytest.mark.parametrize(
    ("sql", "rows", "expected"),
    [
        (UPDATE, 1, "item[id=1]"),
        (UPDATE, 0, "item item[id=1]"),
        ("UPDATE item SET stock = 0 WHERE kind = 1", 1, "item item[kind=1]"),
    ],
)
def test_after_a_wait_a_row_may_be_locked_that_no_longer_matches(sql, rows, expected):
    session = ConnectionState()
    execute(session, "BEGIN")
    assert touched(session.block(ANALYZER.effects(sql)), Space.LOCK).endswith(expected.split()[-1])
    execute(session, sql, waited=True, rows=rows)
    assert touched(session.close(), Space.LOCK) == expected


@pytest.mark.parametrize(("rows", "expected"), [(0, ""), (1, ""), (2, "item"), (None, "item")])
def test_a_result_shows_the_order_of_rows_only_if_it_has_several(rows, expected):
    footprint, _ = execute(ConnectionState(), "SELECT * FROM item", rows=rows)
    assert touched(footprint, Space.ORDER, writes=False) == expected


def test_an_advisory_lock_of_the_session_outlasts_the_transaction():
    session = ConnectionState()
    execute(session, "SELECT pg_advisory_lock(1)", in_transaction=False)
    assert touched(session.close(), Space.LOCK) == "advisory locks[key 1=1]"
    assert is_step(session, "SELECT pg_advisory_unlock_all()")
    footprint, _ = execute(session, "SELECT pg_advisory_unlock_all()", in_transaction=False)
    assert touched(footprint, Space.LOCK) == "advisory locks[key 1=1]"
    assert not session.close()


def test_a_generated_id_names_a_new_row_of_another_session_unless_this_one_has_inserted_its_own():
    insert = "INSERT INTO credit (amount) VALUES (1)"
    commit, _ = execute(ConnectionState(), insert, "COMMIT", in_transaction=False)

    def races_with_commit(*statements):
        footprint, _ = execute(ConnectionState(), *statements, in_transaction=False, rows=1)
        return Independence().are_dependent(footprint, commit)

    assert races_with_commit("SELECT * FROM credit WHERE id = 7001")
    assert not races_with_commit("SELECT * FROM credit WHERE id = 1")
    assert not races_with_commit(insert, "SELECT * FROM credit WHERE id = 7001")


@pytest.mark.parametrize(
    ("sql", "has_failed", "expected"),
    [
        ("UPDATE sale SET total = 1 WHERE id = 1", False, False),
        ("UPDATE sale SET total = 1 WHERE id = 1", True, True),
        ("UPDATE sale SET code = 'b' WHERE id = 1", False, True),
        ("DELETE FROM sale WHERE id = 1", False, True),
        ("INSERT INTO sale (code) VALUES ('a')", False, True),
        ("INSERT INTO sale (code) VALUES ('b')", False, False),
    ],
)
def test_a_successful_insert_races_only_with_changes_of_its_key(sql, has_failed, expected):
    insert, _ = execute(ConnectionState(), "INSERT INTO sale (code) VALUES ('a')", failed=has_failed)
    other, _ = execute(ConnectionState(), sql, "COMMIT", in_transaction=False)
    assert Independence().are_dependent(insert, other) == expected


SAVE_LINE = "UPDATE line SET amount = 1 WHERE id = 1"
LOCK_ITEM = "SELECT * FROM item WHERE id = 1 FOR UPDATE"


@pytest.mark.parametrize(
    ("statements", "other", "expected"),
    [
        ([SAVE_LINE], LOCK_ITEM, False),
        ([SAVE_LINE, SAVE_LINE], LOCK_ITEM, True),
        ([SAVE_LINE, SAVE_LINE], "UPDATE item SET id = 2 WHERE id = 1", True),
        ([SAVE_LINE, SAVE_LINE], "DELETE FROM item WHERE id = 1", True),
        ([SAVE_LINE, SAVE_LINE], UPDATE, False),
        ([SAVE_LINE, SAVE_LINE], "INSERT INTO item (id) VALUES (1)", False),
        ([f"{SAVE_LINE}; {SAVE_LINE}"], LOCK_ITEM, True),
        ([SAVE_LINE, "INSERT INTO line VALUES (1, 2, 2) ON CONFLICT (id) DO UPDATE SET amount = 2"], LOCK_ITEM, True),
        ([SAVE_LINE, "DELETE FROM sale WHERE id = 1"], LOCK_ITEM, True),
        (["SELECT restock(1)", SAVE_LINE], LOCK_ITEM, True),
        (["UPDATE line SET amount = 1 WHERE id = 2", SAVE_LINE], LOCK_ITEM, False),
        ([SAVE_LINE, "COMMIT AND CHAIN", SAVE_LINE], LOCK_ITEM, False),
    ],
)
def test_the_second_update_of_a_row_locks_the_keys_of_its_parents(statements, other, expected):
    update, _ = execute(ConnectionState(), "BEGIN", *statements)
    rival, _ = execute(ConnectionState(), "BEGIN", other)
    assert Independence().are_dependent(update, rival) == expected
