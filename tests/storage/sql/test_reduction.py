"""The reduction must lose no outcome that brute force finds on a real server, and must still reduce."""

import pytest

from fencepost.schedules.footprints import Space
from fencepost.schedules.independence import Independence
from fencepost.storage.database import GENERATED_IDS
from tests.storage.sql.comparison import BrokenIndependence, laboratory
from tests.storage.sql.programs import CLOCK, FOREIGN_KEYS, Program, random_programs

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def lab():
    with laboratory() as lab:
        yield lab


def transaction(*statements, level="read committed"):
    return Program(statements, level)


def autocommit(*statements):
    return Program(statements, level=None)


def update(key, table="item"):
    return f"UPDATE {table} SET value = value + 1 WHERE id = {key}"


def read(key, table="item"):
    return f"SELECT value FROM {table} WHERE id = {key}"


def enqueue(value, queue=1):
    return f"INSERT INTO job (queue, value) VALUES ({queue}, {value}) RETURNING id"


def assert_loses_nothing(lab, programs):
    """Return the outcomes of brute force. The reduction must find them all, whichever actor is the first."""
    expected = lab.explore(programs, Independence(reduces=False)).outcomes
    for found in lab.explore_in_both_orders(programs):
        assert found.outcomes == expected, programs
    return expected


@pytest.mark.parametrize("seed", range(16))
def test_a_random_program_has_the_outcomes_of_brute_force(lab, seed):
    programs = random_programs(seed, lengths=[(2, 2) if seed else (1, 1, 1)])  # brute force is slow for three actors
    assert_loses_nothing(lab, programs)


@pytest.mark.parametrize("seed", range(12))
@pytest.mark.parametrize("topic", [FOREIGN_KEYS, CLOCK], ids=["foreign keys", "clock"])
def test_a_random_program_on_a_topic_has_the_outcomes_of_brute_force(lab, topic, seed):
    assert_loses_nothing(lab, random_programs(seed, lengths=[(2, 2)], topics=[topic]))


SAVE_INVOICE = update(1, "invoice")
PUBLISH = "INSERT INTO event VALUES (1)"
SET_MARK = "UPDATE mark SET since = now() WHERE id = 1"
AFTER_MARK = "SELECT created > since FROM event, mark WHERE id = 1"

NEEDS = {
    "a read and a commit": (Space.DATA, [autocommit(read(1)), transaction(update(1))]),
    "a snapshot": (Space.DATA, [transaction("SELECT 1", read(1), level="repeatable read"), transaction(update(1))]),
    "a row lock": (Space.LOCK, [transaction(f"{read(1)} FOR UPDATE"), autocommit(f"{read(1)} FOR SHARE NOWAIT")]),
    "the parent of a row that is updated twice": (
        Space.LOCK,
        [transaction(SAVE_INVOICE, SAVE_INVOICE), autocommit(f"{read(1, 'customer')} FOR UPDATE NOWAIT")],
    ),
    "the time of a statement": (Space.CLOCK, [autocommit(SET_MARK, AFTER_MARK), autocommit(PUBLISH)]),
    "the time of a transaction": (
        Space.CLOCK,
        [transaction(read(1), SET_MARK, AFTER_MARK), transaction(read(2), PUBLISH)],
    ),
    "an advisory lock": (Space.LOCK, [transaction("SELECT pg_try_advisory_xact_lock(1)")] * 2),
    "the order of ids": (
        Space.ORDER,
        [transaction(enqueue(1)), transaction(enqueue(2), "SELECT value FROM job ORDER BY id")],
    ),
    "the order of rows": (Space.ORDER, [transaction(update(1)), transaction(update(2), "SELECT id FROM item")]),
    "a shared sequence": (
        Space.ORDER,
        [
            transaction("INSERT INTO other_job (value) VALUES (1)"),
            transaction(enqueue(2), "SELECT id < OWN FROM other_job"),
        ],
    ),
    "rows that an update brings together": (
        Space.ORDER,
        [
            transaction(enqueue(1)),
            transaction(
                enqueue(2, queue=2),
                "UPDATE job SET queue = 1 WHERE id = OWN",
                "SELECT value FROM job WHERE queue = 1 ORDER BY id",
            ),
        ],
    ),
    "the victim of a write skew": (
        Space.SERIALIZATION,
        [
            transaction(read(1), update(1, "note"), level="serializable"),
            transaction(read(1, "note"), update(1), level="serializable"),
        ],
    ),
    "a trigger": (Space.UNKNOWN, [autocommit(read(1, "note")), transaction("INSERT INTO log VALUES (1)")]),
    "a table lock": (Space.UNKNOWN, [transaction(read(1)), transaction("LOCK item NOWAIT")]),
}


@pytest.mark.parametrize(("space", "programs"), NEEDS.values(), ids=NEEDS)
def test_the_comparison_catches_a_relation_that_overlooks(lab, space, programs):
    expected = assert_loses_nothing(lab, programs)
    assert lab.explore(programs, BrokenIndependence(space)).outcomes < expected


def test_each_space_is_shown_to_be_needed():
    assert {space for space, _ in NEEDS.values()} == set(Space)


DEADLOCKS = {
    "before another race": [
        transaction(update(1), update(2)),
        autocommit("BEGIN", update(2), update(1), "COMMIT", read(1)),
    ],
    "of a bulk update, with a bystander": [
        autocommit("UPDATE item SET value = 0"),
        transaction(update(2), update(1)),
        autocommit(read(1)),
    ],
}


@pytest.mark.parametrize("programs", DEADLOCKS.values(), ids=DEADLOCKS)
def test_each_victim_of_a_deadlock_is_tried(lab, programs):
    expected = assert_loses_nothing(lab, programs)
    victims = {actor for results, _ in expected for actor, result in enumerate(results) if "DeadlockDetected" in result}
    assert victims == {0, 1}


def test_a_row_can_be_named_before_its_commit(lab):
    first_id = GENERATED_IDS.start + 1
    programs = [transaction(enqueue(1)), autocommit(read(first_id, "job"))]
    assert len(lab.explore(programs, Independence()).outcomes) == 2


def test_an_insert_in_autocommit_may_commit_after_one_with_a_later_id(lab):
    query = "SELECT value FROM job ORDER BY id"
    statements = [(enqueue(1), query), (enqueue(2), query)]
    outcomes = lab.explore([autocommit(*each) for each in statements], Independence()).outcomes
    seen = {tuple(rows for ((_, rows),) in results) for results, _ in outcomes}
    assert (((1,), (2,)), ((2,),)) in seen


def checkout(customer, level):
    """Return 100 statements, which change one row that the other checkout changes, too."""
    statements = ["INSERT INTO sale (total) VALUES (0) RETURNING id"]
    for number in range(24):
        statements += [
            read(1, "note"),
            f"INSERT INTO item VALUES ({customer * 100 + number}, {customer}, 0)",
            f"INSERT INTO line (sale_id, item_id) VALUES (OWN, {customer * 100 + number})",
            update(customer * 100 + number),
        ]
    statements += [
        update(1),
        "SELECT item_id FROM line WHERE sale_id = OWN ORDER BY id",
        "UPDATE sale SET total = 1 WHERE id = OWN",
    ]
    return Program(tuple(statements), level)


@pytest.mark.parametrize("level", [None, "read committed"])
def test_the_number_of_schedules_follows_the_conflicts_and_not_the_length(lab, level):
    assert lab.explore([checkout(1, level), checkout(2, level)], Independence()).schedules <= 8


@pytest.mark.parametrize("level", [None, "read committed"])
def test_times_that_no_query_compares_cost_no_schedules(lab, level):
    def program(key):
        return Program(
            (f"INSERT INTO event VALUES ({key})", f"UPDATE mark SET since = now() WHERE id = {key}") * 2, level
        )

    assert lab.explore([program(1), program(2)], Independence()).schedules == 1


def test_repeated_saves_do_not_race_with_an_update_of_their_parent(lab):
    programs = [transaction(SAVE_INVOICE, SAVE_INVOICE, SAVE_INVOICE), transaction(update(1, "customer"))]
    assert lab.explore(programs, Independence()).schedules == 1
