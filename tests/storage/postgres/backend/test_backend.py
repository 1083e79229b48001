"""Which statements are steps, and how they wait for locks."""

import contextlib
from functools import partial

import psycopg
import psycopg_pool
import pytest

import fencepost
from fencepost.races.current import current_database
from fencepost.schedules.executions import Refusal, Wait
from fencepost.schedules.footprints import OPAQUE
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.threads import ThreadHost

pytestmark = pytest.mark.slow

LOCK_FIRST = "UPDATE account SET balance = 0 WHERE id = 1"
LOCK_SECOND = "UPDATE account SET balance = 0 WHERE id = 2"


@pytest.fixture(autouse=True)
def _accounts(db):
    db.execute("CREATE TABLE account (id int PRIMARY KEY, balance int); INSERT INTO account VALUES (1, 100), (2, 100)")


@pytest.fixture
def connect(url):
    """Opens a connection in autocommit mode, which stays open until the test ends."""
    with contextlib.ExitStack() as stack:
        yield lambda: stack.enter_context(contextlib.closing(psycopg.connect(url, autocommit=True)))


@pytest.fixture
def script(connect):
    """Makes an actor that runs some statements on a connection of its own."""

    def run(connection, statements):
        for statement in statements:
            connection.execute(statement)

    return lambda *statements: partial(run, connect(), statements)


def execute(*actors, schedule=""):
    """Run one execution. It begins with the steps of the actors in ``schedule``, such as "ABA"."""

    def choose(steps, enabled):
        return "ABC".index(schedule[len(steps)]) if len(steps) < len(schedule) else enabled[0]

    with current_database().seed() as seed, contextlib.ExitStack() as stack:
        hosts = [stack.enter_context(contextlib.closing(ThreadHost(actor))) for actor in actors]
        return Scheduler([seed.backend]).run(hosts, choose)


def texts(execution):
    return [step.action.request.text for step in execution.steps]


def test_what_no_other_actor_can_notice_is_no_step(script):
    actor = script("SELECT 1", "SET work_mem = '8MB'", "BEGIN", "COMMIT", "BEGIN", LOCK_FIRST, "COMMIT", "ROLLBACK")
    assert texts(execute(actor)) == [LOCK_FIRST, "COMMIT"]


def test_to_prepare_and_to_execute_are_one_step(connect):
    connection = connect()
    execution = execute(lambda: connection.execute("SELECT balance FROM account WHERE id = %s", [2], prepare=True))
    assert texts(execution) == ["SELECT balance FROM account WHERE id = 2"]
    assert execution.steps[0].action.response.summary == "100"


def test_a_statement_that_is_prepared_long_before_is_a_step_of_its_own(connect):
    connection = connect()

    def actor():
        connection.pgconn.prepare(b"all", b"SELECT id FROM account")
        connection.execute("SELECT balance FROM account")
        connection.pgconn.exec_prepared(b"all", [])

    execution = execute(actor)
    assert texts(execution) == ["SELECT id FROM account", "SELECT balance FROM account", "SELECT id FROM account"]
    assert OPAQUE in execution.steps[0].footprint


def test_a_statement_waits_until_the_lock_is_released(script):
    execution = execute(*(script("BEGIN", LOCK_FIRST, "COMMIT") for _ in range(2)), schedule="AB")
    _, blocked, commit, _ = execution.steps
    assert blocked.action.wait is Wait.IN_SERVER
    assert commit.enabled == (0,)
    assert [(action.actor, action.response.summary) for action in commit.resumed] == [(1, "1 row")]


def test_a_statement_waits_while_it_is_prepared(script, connect):
    connection = connect()
    execution = execute(
        script("BEGIN", "LOCK account", "COMMIT"),
        lambda: connection.execute("SELECT balance FROM account WHERE id = %s", [1], prepare=True).fetchone(),
        schedule="AB",
    )
    assert [step.action.wait for step in execution.steps] == [None, Wait.IN_SERVER, None]
    assert execution.outcomes[1].value == (100,)


def test_a_slow_statement_is_not_taken_for_a_wait(script):
    slow = script("SELECT pg_sleep(0.1), balance FROM account WHERE id = 2 FOR UPDATE")
    execution = execute(script("BEGIN", LOCK_FIRST, "COMMIT"), slow, schedule="AB")
    assert not any(action.wait for action in execution.actions)


@pytest.mark.parametrize(("schedule", "victim"), [("ABABB", 1), ("ABABA", 0), ("ABBAA", 0), ("ABBAB", 1)])
def test_any_statement_on_a_cycle_can_be_its_victim(script, schedule, victim):
    no_detection = "SET deadlock_timeout = '1h'"
    execution = execute(
        script(no_detection, "BEGIN", LOCK_FIRST, LOCK_SECOND, "COMMIT"),
        script(no_detection, "BEGIN", LOCK_SECOND, LOCK_FIRST, "COMMIT"),
        schedule=schedule,
    )
    assert isinstance(execution.outcomes[victim].error, psycopg.errors.DeadlockDetected)
    assert execution.outcomes[1 - victim].error is None
    assert Refusal.DEADLOCK in [action.response.refusal for action in execution.actions if action.response]
    assert not execution.deadlocked


def test_a_statement_that_only_waits_for_a_cycle_is_no_victim(script):
    execution = execute(
        script("BEGIN", LOCK_FIRST, LOCK_SECOND, "COMMIT"),
        script("BEGIN", LOCK_SECOND, LOCK_FIRST, "COMMIT"),
        script(LOCK_SECOND),
        schedule="ABACB",
    )
    assert execution.steps[5].enabled == (0, 1)


def test_a_statement_that_can_never_close_a_cycle_is_tried_as_its_victim(connect, script):
    def transfer(connection):
        with contextlib.suppress(psycopg.errors.DeadlockDetected), connection.transaction():
            connection.execute(LOCK_SECOND)
            connection.execute(LOCK_FIRST)

    def check(_transfer, bulk_update):
        return bulk_update is None

    with pytest.raises(fencepost.RaceFound, match="deadlock"):
        fencepost.race(partial(transfer, connect()), script("UPDATE account SET balance = 1"), check=check)


@pytest.mark.parametrize(
    ("shared", "exclusive"),
    [
        ("SELECT pg_advisory_xact_lock_shared(1)", "SELECT pg_advisory_xact_lock(1)"),
        ("SELECT * FROM account", "LOCK account"),
    ],
)
@pytest.mark.parametrize("schedule", ["ABCCA", "ABCAC"])
def test_a_cycle_through_the_queue_of_a_lock_has_no_victim(script, shared, exclusive, schedule):
    begin = ("SET deadlock_timeout = '100ms'", "BEGIN")
    other = "SELECT pg_advisory_xact_lock(2)"
    execution = execute(
        script(*begin, shared, other, "COMMIT"),
        script(*begin, exclusive, "COMMIT"),
        script(*begin, other, shared, "COMMIT"),
        schedule=schedule,
    )
    assert [outcome.error for outcome in execution.outcomes.values()] == [None] * 3
    assert all(step.enabled != (0, 1, 2) for step in execution.steps[2:])
    assert not execution.deadlocked


@pytest.mark.parametrize(
    ("statements", "last_step"),
    [
        (["BEGIN", LOCK_FIRST], "ROLLBACK -- the connection is closed"),
        (["SELECT pg_advisory_lock(1)"], "-- the connection is closed"),
    ],
)
def test_closing_a_connection_releases_its_locks_in_a_step(url, script, statements, last_step):
    def holder():
        with contextlib.closing(psycopg.connect(url, autocommit=True)) as connection:
            for statement in statements:
                connection.execute(statement)

    execution = execute(holder, script(*statements), schedule="AB")
    assert execution.steps[1].action.wait is Wait.IN_SERVER
    assert texts(execution)[2] == last_step
    assert [action.actor for action in execution.steps[2].resumed] == [1]


def test_a_transaction_that_is_left_open_is_rolled_back_in_a_step(script, connect):
    connection = connect()
    execution = execute(
        script("BEGIN", LOCK_FIRST),
        lambda: connection.execute("SELECT balance FROM account WHERE id = 1 FOR UPDATE").fetchone(),
        schedule="AB",
    )
    assert texts(execution)[2] == "ROLLBACK -- the transaction is left open"
    assert execution.outcomes[1].value == (100,)


def test_the_isolation_level_may_have_been_set_before_the_race(connect):
    connection = connect()
    connection.execute("SET default_transaction_isolation = 'repeatable read'")
    execution = execute(lambda: connection.execute("SELECT balance FROM account"))
    assert execution.steps[0].action.response.details.isolation.value == "repeatable read"


def test_a_shared_transaction_conflicts_with_everything(connect):
    connection = connect()

    def owner():
        connection.execute("BEGIN")
        connection.execute(LOCK_FIRST)
        connect().execute("SELECT balance FROM account")  # it pauses here, and the other one can use its connection

    execution = execute(owner, lambda: connection.execute("SELECT id FROM account WHERE id = 2"), schedule="AB")
    assert OPAQUE in execution.steps[1].footprint


def test_the_catalog_follows_a_change_of_the_schema(script):
    create = "CREATE TABLE note (id int)"
    execution = execute(script("BEGIN", create, "TABLE account", "COMMIT", "SELECT id FROM note"))
    assert [OPAQUE in step.footprint for step in execution.steps] == [True, True, True, False]


@pytest.mark.parametrize("protocol", ["simple", "extended"])
def test_the_double_claim_in_autocommit(db, connect, protocol):
    db.execute("CREATE TABLE job (id int PRIMARY KEY, owner text); INSERT INTO job VALUES (1)")

    def claim(connection, who, lock):
        cursor = psycopg.ClientCursor(connection) if protocol == "simple" else connection.cursor()
        first = f"SELECT id FROM job WHERE owner IS NULL LIMIT 1 {lock}"
        return cursor.execute(f"UPDATE job SET owner = %s WHERE id = ({first}) RETURNING id", [who]).fetchone()

    ann, bob = partial(claim, connect(), "ann"), partial(claim, connect(), "bob")
    with pytest.raises(fencepost.RaceFound, match="COMMIT -- automatic"):
        fencepost.race(partial(ann, ""), partial(bob, ""))
    assert fencepost.race(partial(ann, "FOR UPDATE SKIP LOCKED"), partial(bob, "FOR UPDATE SKIP LOCKED")).complete


def test_three_actors_queue_for_one_row(script):
    add = "UPDATE account SET balance = balance + 1 WHERE id = 1"
    assert fencepost.race(*(script("BEGIN", add, "COMMIT") for _ in range(3))).complete


def increment(connection):
    (balance,) = connection.execute("SELECT balance FROM account WHERE id = 1").fetchone()
    connection.execute("UPDATE account SET balance = %s WHERE id = 1", [balance + 1])


def test_a_session_lock_protects_an_increment(connect):
    def actor(connection):
        connection.execute("SELECT pg_advisory_lock(1)")
        increment(connection)
        connection.execute("SELECT pg_advisory_unlock(1)")

    assert fencepost.race(partial(actor, connect()), partial(actor, connect())).complete


def test_a_pool_of_one_connection_protects_an_increment(url):
    def actor():
        with pool.connection() as connection:
            increment(connection)

    with psycopg_pool.ConnectionPool(url, min_size=1, max_size=1) as pool:
        assert fencepost.race(actor, actor).complete


def test_a_write_of_a_trigger_is_seen(db, connect, script):
    db.execute("""
        CREATE TABLE fee ();
        CREATE FUNCTION charge() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN UPDATE account SET balance = balance - 10; RETURN NEW; END';
        CREATE TRIGGER charge AFTER INSERT ON fee FOR EACH ROW EXECUTE FUNCTION charge()
    """)
    with pytest.raises(fencepost.RaceFound):
        fencepost.race(partial(increment, connect()), script("INSERT INTO fee DEFAULT VALUES"))


def test_copy_is_a_step(connect):
    def open_third_account(connection, number):
        if connection.execute("SELECT count(*) FROM account").fetchone() == (2,):
            with connection.cursor().copy("COPY account FROM STDIN") as copy:
                copy.write_row([number, 0])

    with pytest.raises(fencepost.RaceFound, match="COPY account"):
        fencepost.race(partial(open_third_account, connect(), 3), partial(open_third_account, connect(), 4))
