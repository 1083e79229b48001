"""The reduction must lose no outcome that brute force finds, and must still reduce."""

import pytest

from fencepost.schedules.footprints import Space
from fencepost.schedules.independence import Independence
from tests.storage.sql.comparison import BrokenIndependence
from tests.storage.sqlite.helpers import MODES
from tests.storage.sqlite.programs import (
    ATTACHED,
    CONDITIONAL,
    Program,
    laboratory,
    laboratory_with_attached,
    random_programs,
)

READ = "SELECT value FROM item WHERE id = 1"
WRITE = "UPDATE item SET value = value + 1 WHERE id = 1"
OTHER_WRITE = "UPDATE item SET value = value + 1 WHERE id = 2"


class Overlooking(Independence):
    """A relation that overlooks all conflicts on the regions with this word in their name."""

    def __init__(self, word):
        super().__init__()
        self._word = word

    def are_dependent(self, one, other):
        visible = frozenset(access for access in one if self._word not in access.region.name)
        return super().are_dependent(visible, other)


def assert_loses_nothing(lab, programs):
    expected = lab.explore(programs, Independence(reduces=False)).outcomes
    assert lab.explore(programs, Independence()).outcomes == expected, programs
    return expected


def program(*statements, has_timeout=True):
    return Program(statements, has_timeout)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mode", "by_rows", "seeds"), [("DELETE", True, range(8)), ("WAL", True, range(8)), ("DELETE", False, range(8, 12))]
)
def test_random_programs_have_the_outcomes_of_brute_force(mode, by_rows, seeds):
    with laboratory(mode, by_rows=by_rows) as lab:
        for seed in seeds:
            assert_loses_nothing(lab, random_programs(seed))


@pytest.mark.slow
@pytest.mark.parametrize("mode", MODES)
def test_random_programs_on_two_files_have_the_outcomes_of_brute_force(mode):
    with laboratory_with_attached(mode) as lab:
        for seed in range(2):
            assert_loses_nothing(lab, random_programs(seed, [ATTACHED]))


def test_a_commit_may_wait_when_its_cursor_is_used_again():
    writer = program("OPEN UPDATE note SET value = 0 RETURNING value", "OPEN SELECT value FROM item")
    reader = program("BEGIN", "UPDATE note SET value = 1", "SELECT value FROM note WHERE id = 2", has_timeout=False)
    with laboratory("DELETE") as lab:
        assert_loses_nothing(lab, [writer, reader])


IMPATIENT_WRITE = program(OTHER_WRITE, has_timeout=False)
NEEDS = {
    "a read and a commit": ("WAL", Space.DATA, [program(READ), program(WRITE)]),
    "the write lock": ("WAL", Space.LOCK, [program("BEGIN IMMEDIATE", "ROLLBACK"), IMPATIENT_WRITE]),
    "a reader's lock": ("DELETE", "SHARED", [program("BEGIN", READ, "COMMIT"), IMPATIENT_WRITE]),
    "a stale snapshot": ("WAL", Space.LOCK, [program("BEGIN", READ, WRITE, "COMMIT"), program(OTHER_WRITE)]),
    "an exclusive lock": (
        "DELETE",
        "PENDING",
        [program("BEGIN EXCLUSIVE", "COMMIT"), program(READ, has_timeout=False)],
    ),
    "the order of rowids": (
        "WAL",
        "rowids",
        [program(f"INSERT INTO note VALUES ({key}, 0)") for key in (3, 4)],
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "overlooked", "programs"), NEEDS.values(), ids=NEEDS)
def test_the_comparison_catches_a_relation_that_overlooks(mode, overlooked, programs):
    broken = BrokenIndependence(overlooked) if isinstance(overlooked, Space) else Overlooking(overlooked)
    with laboratory(mode) as lab:
        expected = assert_loses_nothing(lab, programs)
        assert lab.explore(programs, broken).outcomes < expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("programs", "schedules"),
    [
        ([program(*[READ, WRITE] * 5), program(*[OTHER_WRITE] * 10)], 1),
        ([program("BEGIN", *[READ] * 10, "COMMIT")] * 2, 1),
        ([program("BEGIN IMMEDIATE", *[READ, WRITE] * 5, "COMMIT")] * 2, 4),
    ],
    ids=["different rows", "readers", "writers"],
)
def test_the_number_of_schedules_follows_the_conflicts(programs, schedules):
    with laboratory("DELETE") as lab:
        assert lab.explore(programs, Independence()).schedules == schedules


HAS_NOTHING_TO_DO = ("CREATE TABLE IF NOT EXISTS note (id)", "DROP TABLE IF EXISTS extra", "ALTER TABLE note ADD value")


@pytest.mark.parametrize("by_rows", [True, False])
@pytest.mark.parametrize("mode", MODES)
def test_a_change_of_the_schema_that_has_nothing_to_do_adds_no_schedule(mode, by_rows):
    with laboratory(mode, by_rows=by_rows) as lab:
        programs = [program(*HAS_NOTHING_TO_DO, WRITE)] * 2
        independence = Independence()
        lab.explore(programs, independence)  # now it knows which values are stable
        assert lab.explore(programs, independence).schedules == 2


@pytest.mark.slow
@pytest.mark.parametrize("by_rows", [True, False])
@pytest.mark.parametrize("mode", MODES)
def test_conditional_changes_of_the_schema_have_the_outcomes_of_brute_force(mode, by_rows):
    with laboratory(mode, by_rows=by_rows) as lab:
        for seed in (0, 1, 20, 27):  # the last two depend on the statements that a connection has cached
            assert_loses_nothing(lab, random_programs(seed, [CONDITIONAL]))
