"""A run that resumes from the rows of an earlier one is the same as a whole run. The database is a real one."""

import contextlib
import random
import sqlite3
from types import SimpleNamespace

import psycopg
import pytest

from fencepost.storage.postgres.server import choose_server
from fencepost.web.data.options import Declarations
from fencepost.web.data.recordings import OrmName, RecordedUnit, Snapshot
from fencepost.web.data.schemas import OrmSchema
from fencepost.web.data.units import Ending, Outcome
from fencepost.web.execution import preparation
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.database.copies import Copies
from fencepost.web.recording.snapshots import take_snapshot
from fencepost.web.replay.files.overlay import Overlay, PathUse, has_changes
from fencepost.web.replay.messages import CacheAccess, CacheChange, CacheEntry, CacheKey, Crash, Executing, Responded
from tests.web.replays import in_replay

pytestmark = pytest.mark.slow

SCHEMA = """
CREATE TABLE item (id INTEGER PRIMARY KEY, stock INTEGER);
CREATE TABLE sale (id INTEGER PRIMARY KEY, item INTEGER REFERENCES item, code TEXT);
CREATE TABLE visit (id INTEGER PRIMARY KEY, at TIMESTAMP DEFAULT CURRENT_TIMESTAMP);
CREATE TABLE offer (id INTEGER PRIMARY KEY, item INTEGER, shop INTEGER, sold INTEGER);
INSERT INTO offer VALUES (1, 1, 1, 0), (2, 1, 1, 0);
INSERT INTO item VALUES (1, 5), (2, 7)"""
APPEND_TO_CACHE = "append to the cache"
STEPS = [
    "SELECT * FROM item ORDER BY id",  # without an order, the run could not always resume
    "SELECT * FROM sale ORDER BY id",
    "UPDATE item SET stock = stock - 1 WHERE id = 1 RETURNING stock",
    "UPDATE item SET stock = stock * 2",
    "INSERT INTO item (stock) VALUES (1) RETURNING id",
    "INSERT INTO sale (item) VALUES (2) RETURNING id",
    "DELETE FROM sale",
    APPEND_TO_CACHE,
]


class Script:
    """Stands in for a ``Replayer``. Its response has all that its steps have returned."""

    recording = RecordedUnit(endpoint="", test="", code="", orm=OrmName.DJANGO, snapshot=Snapshot({}))

    def __init__(self, address, steps, *, writes_files=False):
        self.replays = 0
        self.has_written_files = lambda: writes_files
        self.discard_written_files = self.end_replays = self.note_loaded = lambda *_: None
        self._address = address
        self._steps = steps

    @contextlib.contextmanager
    def replay(self, *_, **__):
        self.replays += 1
        replies = []
        messages = self._messages(replies)
        yield SimpleNamespace(receive=lambda: next(messages), send=replies.append)

    def _messages(self, replies):
        address = self._address
        options = {"host": address.host, "port": address.port, "user": address.user, "password": address.password}
        key = CacheKey("cache", "key")
        seen = []
        with contextlib.closing(psycopg.connect(dbname=address.database, autocommit=True, **options)) as connection:
            for step in self._steps:
                yield CacheAccess("append", "cache", ("key",), ()) if step == APPEND_TO_CACHE else Executing(())
                if isinstance(replies[-1], Crash):
                    break
                if step == APPEND_TO_CACHE:
                    seen.append(replies[-1].get(key, CacheEntry(b"")).value)
                    yield CacheChange({key: CacheEntry(seen[-1] + b"x")})
                    continue
                try:
                    cursor = connection.execute(step)
                    seen.append(sorted(cursor.fetchall()) if cursor.description else cursor.rowcount)
                except psycopg.Error as error:
                    seen.append(error.sqlstate)
        yield Crash() if isinstance(replies[-1], Crash) else Responded(Outcome(Ending.ACCEPTED, repr(seen)), [])


@pytest.fixture(scope="module")
def snapshot():
    with contextlib.closing(sqlite3.connect(":memory:")) as connection:
        connection.executescript(SCHEMA)
        return take_snapshot(connection, "sqlite")


@pytest.fixture(scope="module")
def copy(snapshot, tmp_path_factory):
    with contextlib.closing(Copies(choose_server(None), tmp_path_factory.mktemp("c"))) as copies:
        copy = copies.copy_for(snapshot, lambda _address: OrmSchema())
        copy._client.query("CREATE INDEX ON offer (item, shop)")  # as an ORM would; a snapshot has only unique ones
        yield copy


@pytest.fixture
def bed(copy, snapshot):
    with preparation.testbed_with(copy, snapshot.tables, Declarations()) as testbed:
        yield testbed


def outline_of(run):
    steps = [(step.enabled, step.actor, step.action.request, len(step.resumed)) for step in run.execution.steps]
    observation = run.observation
    return steps, run.outlines, set(observation.added), set(observation.removed), observation.drawn_ids


@pytest.mark.parametrize("seed", range(30))
def test_a_resumed_run_equals_a_whole_one(seed, bed, copy):
    rng = random.Random(seed)

    def part(crashes_after=None):
        steps = rng.choices(STEPS, k=4)
        steps = rng.choice([steps, ["BEGIN", *steps, rng.choice(["COMMIT", "ROLLBACK"])]])
        return ActorPart(Script(copy.address, steps), crashes_after)

    earlier = [part(rng.choice([None, 1, 3])) for _ in range(rng.randint(1, 2))]
    last = part()
    prefix = bed.run(*earlier, schedule=tuple(rng.choices(range(len(earlier)), k=8))).execution
    bed.run(part())  # nothing of this may remain

    resumed = bed.run(*earlier, last, schedule=prefix.schedule, may_resume=True)
    whole = bed.run_anew(*earlier, last, schedule=prefix.schedule)
    assert outline_of(resumed) == outline_of(whole)
    has_deadlock = any(step.timed_out for step in prefix.steps)
    assert earlier[0].replayer.replays == (3 if has_deadlock else 2)
    assert bed.seed.read(bed.seed.contents) == bed.seed.contents


def test_the_prefix_may_be_that_of_the_second_actor_but_not_of_another_schedule(bed, copy):
    first, second = (ActorPart(Script(copy.address, STEPS)) for _ in range(2))
    bed.run(second)
    bed.run(first, second, schedule=(1, 0), may_resume=True)
    assert second.replayer.replays == 2
    resumed = bed.run(first, second, schedule=(1,), may_resume=True)
    assert second.replayer.replays == 2
    assert outline_of(resumed) == outline_of(bed.run_anew(first, second, schedule=(1,)))


def test_a_request_finds_updated_rows_in_the_order_of_a_whole_run(bed, copy):
    seller = ActorPart(Script(copy.address, ["UPDATE offer SET sold = 1 WHERE id = 1"]))
    buyer = ActorPart(Script(copy.address, ["SELECT id, sold FROM offer WHERE item = 1 AND shop = 1 LIMIT 1"]))
    bed.run(seller)
    resumed = bed.run(seller, buyer, may_resume=True)
    assert "(1, 1)" in resumed.outlines[1]  # the index still leads to the first offer
    assert outline_of(resumed) == outline_of(bed.run_anew(seller, buyer))
    assert bed.seed.read(bed.seed.contents) == bed.seed.contents


def test_a_run_shares_random_values_only_on_request_and_only_once(bed, copy):
    part = ActorPart(Script(copy.address, ["INSERT INTO sale (code) VALUES (gen_random_uuid())"]))
    (row,) = bed.run(part).observation.added
    runs = [bed.run_anew(part, part, may_resume=each) for each in (False, True, True)]
    assert [row in run.observation.added for run in runs] == [False, True, False]


@pytest.mark.parametrize(
    ("step", "writes_files"),
    [
        ("UPDATE visit SET at = now()", False),
        ("INSERT INTO visit (id) VALUES (1)", False),
        ("EXPLAIN ANALYZE DELETE FROM sale", False),
        ("DELETE FROM sale", True),
    ],
    ids=["the server's clock", "that in a default", "an opaque statement", "a file"],
)
def test_a_run_is_no_prefix_if_its_rows_are_not_all_that_it_has_left(step, writes_files, bed, copy):
    part = ActorPart(Script(copy.address, [step], writes_files=writes_files))
    bed.run(part)
    bed.run(part, part, may_resume=True)
    assert part.replayer.replays == 3


@pytest.mark.parametrize("use", PathUse)
def test_any_use_of_a_file_but_a_read_is_a_change(use, tmp_path):
    scratch = tmp_path / "scratch"
    scratch.mkdir()
    (tmp_path / "file").touch()

    def use_file(_link):
        overlay = Overlay(str(scratch))
        overlay.begin()
        overlay.locate(str(tmp_path / "file"), use)

    in_replay(use_file)
    assert has_changes(str(scratch)) == (use is not PathUse.READ)
