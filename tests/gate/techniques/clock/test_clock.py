"""``clock`` warns of what a change of the clock breaks, and of nothing that merely follows the clock."""

from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, Status
from fencepost.gate.techniques.clock.changes import ZONES
from fencepost.gate.techniques.clock.technique import DAYLIGHT_SAVING, STEP_BACK, TIMELESS_CALLS
from fencepost.gate.violations.timeline import ClockChange
from tests.check_files import write_check_file
from tests.gate.techniques.inboxes import INBOX
from tests.gate.techniques.support import assert_passed, check_source, difference, run_reproducer

DATABASE = """
import sqlite3, time
from datetime import UTC, date, datetime, timedelta
from zoneinfo import ZoneInfo

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return db
"""

LEASE = """
WAIT = 90

def take(db):
    (now,) = db.execute("SELECT {now}").fetchone()
    if db.execute("SELECT 1 FROM t WHERE {is_held}", (now,)).fetchone():
        return False
    db.execute("REPLACE INTO t VALUES (1, 'lock', ?)", (now,))
    return True
"""

LOG = """
def write(db, name: str):
    db.execute("INSERT INTO t (name, at) VALUES (?, ?)", (name, time.time()))

def newest(db):
    return db.execute("SELECT name, at FROM t ORDER BY {order} DESC").fetchone()
"""

NAMED_ZONE = """
def stamp(db):
    now = datetime.now(ZoneInfo("Australia/Sydney"))
    row = db.execute("SELECT at FROM t").fetchone()
    if row and now - datetime.fromtimestamp(row[0], now.tzinfo) < timedelta(minutes=5):
        return "too soon"
    db.execute("REPLACE INTO t VALUES (1, 'sent', ?)", (now.timestamp(),))
    return "sent"
"""

LOCK_OF_A_HANDLE = """
import sqlite3, uuid
from datetime import datetime, timedelta

def acquire(db):
    now = datetime.now()
    db.execute("DELETE FROM t WHERE at < ?", (str(now - timedelta(seconds=30)),))
    return db.execute("INSERT OR IGNORE INTO t VALUES (1, ?, ?)", (db.owner, str(now))).rowcount == 1

def release(db):
    return db.execute("DELETE FROM t WHERE name = ?", (db.owner,)).rowcount == 1

class Handle:
    def __init__(self, db):
        self.execute, self.close, self.owner = db.execute, db.close, uuid.uuid4().hex

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return Handle(db)
"""

IDS_FROM_THE_TIME = """
def order(db):
    reference = f"order-{time.time_ns() // 10**6:x}"
    db.execute("INSERT INTO t (name) VALUES (?)", (reference,))
    return reference
"""

NEWEST_FILE = """
from pathlib import Path
from fencepost import Call, Model

class Newest(Model):
    empty = None
    probes = (Call("newest"),)

    def actions(self, state):
        return [Call("save", ("a",)), Call("save", ("b",)), Call("newest")]

    def save(self, state, name):
        return name, None

    def newest(self, state):
        return state, state

MODEL = Newest()

def open(path):
    Path(path).mkdir(exist_ok=True)
    return Path(path)

def save(directory, name: str):
    (directory / name).write_text("")

def newest(directory):
    files = sorted(directory.iterdir(), key=lambda file: file.stat().st_mtime)
    return files[-1].name if files else None
"""

REFUSES_AN_EARLIER_TIME = """
def record(db):
    (last,) = db.execute("SELECT max(at) FROM t").fetchone()
    if last and time.time() < last:
        raise RuntimeError("the clock has gone backward")
    db.execute("REPLACE INTO t VALUES (1, 'last', ?)", (time.time(),))
    return last is None
"""

DELAYED_JOBS = """
def put(db):
    db.execute("INSERT INTO t (name, at) VALUES ('job', ?)", (time.time(),))

def claim(db):
    due = "SELECT min(id) FROM t WHERE at <= ?"
    return db.execute(f"DELETE FROM t WHERE id = ({due}) RETURNING name", (time.time(),)).fetchall()
"""

QUOTA = """
WAIT = 11 * 3600

def use(db):
    period = {period}
    if db.execute("SELECT 1 FROM t WHERE name = ?", (period,)).fetchone():
        return False
    db.execute("INSERT INTO t (name) VALUES (?)", (period,))
    return True
"""

SHOWS_THE_TIME = """
def touch(db):
    (last,) = db.execute("SELECT max(at) FROM t").fetchone()
    db.execute("REPLACE INTO t VALUES (1, 'touched', ?)", (time.time(),))
    return datetime.now().strftime("%H:%M:%S"), last is None
"""

TIMES_LEFT = """
def put(db):
    db.execute("INSERT INTO t (at) VALUES (?)", (time.time() + 600,))

def times_left(db):
    return [round(at - time.time()) for (at,) in db.execute("SELECT at FROM t ORDER BY id")]
"""

SPINS_UNTIL_LATER = """
def next_id(db):
    (last,) = db.execute("SELECT coalesce(max(at), 0) FROM t").fetchone()
    while (now := time.time_ns() // 10**6) < last:
        pass
    now = max(now, int(last) + 1)
    db.execute("REPLACE INTO t VALUES (1, 'last', ?)", (now,))
    return now
"""

UTC_LEASE = LEASE.format(now="unixepoch()", is_held="? < at + 60")

BUGS = {
    "local time in SQL": (
        DATABASE + LEASE.format(now="unixepoch('now', 'localtime')", is_held="? < at + 60"),
        DAYLIGHT_SAVING,
        "take() returns an incorrect result after daylight saving time begins",
    ),
    "lock of a handle": (
        LOCK_OF_A_HANDLE,
        DAYLIGHT_SAVING,
        "acquire() returns an incorrect result after daylight saving time begins",
    ),
    "named zone": (
        DATABASE + NAMED_ZONE,
        DAYLIGHT_SAVING,
        "stamp() returns an incorrect result after daylight saving time begins",
    ),
    "lock that is free at once": (
        DATABASE + LEASE.format(now="unixepoch()", is_held="abs(? - at) < 60"),
        STEP_BACK,
        "take() returns an incorrect result after the clock is set back",
    ),
    "newest row up to now": (
        DATABASE + LOG.format(order="at").replace("ORDER BY", "WHERE at <= unixepoch() + 1 ORDER BY"),
        STEP_BACK,
        "newest() returns an incorrect result after the clock is set back",
    ),
    "newest file": (NEWEST_FILE, STEP_BACK, "newest() returns an incorrect result after the clock is set back"),
    "repeated id": (
        DATABASE + IDS_FROM_THE_TIME,
        STEP_BACK,
        "order() returns the same id again after the clock is set back",
    ),
    "exception": (
        DATABASE + REFUSES_AN_EARLIER_TIME,
        STEP_BACK,
        "record() raises RuntimeError after the clock is set back",
    ),
}

CORRECT = {
    "lease in UTC": (UTC_LEASE, DAYLIGHT_SAVING),
    "lease that lasts longer": (UTC_LEASE, STEP_BACK),
    "order by id": (LOG.format(order="id"), STEP_BACK),
    "job that is due later": (DELAYED_JOBS, STEP_BACK),
    "daily quota": (QUOTA.format(period="date.today().isoformat()"), DAYLIGHT_SAVING),
    "quota for each minute": (QUOTA.format(period="time.time() // 60"), STEP_BACK),
    "longer time left": (TIMES_LEFT, STEP_BACK),
    "earlier time": (SHOWS_THE_TIME, STEP_BACK),
    "local time": (SHOWS_THE_TIME, DAYLIGHT_SAVING),
    "loop until the clock has caught up": (SPINS_UNTIL_LATER, STEP_BACK),
}


def check(part):
    return Check("clock", part, effort=0.1)


@pytest.mark.slow
@pytest.mark.parametrize(("source", "part", "message"), BUGS.values(), ids=BUGS)
def test_a_bug_is_a_warning_with_a_reproducer_that_shows_it(tmp_path, source, part, message):
    result = check_source(tmp_path, source, check(part))
    assert (result.status, result.message) == (Status.WARNING, message)
    assert result.finding.diagnostic.kind is Kind.CLOCK_CHANGE
    assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail


@pytest.mark.slow
@pytest.mark.parametrize(("source", "part"), CORRECT.values(), ids=CORRECT)
def test_code_that_merely_follows_the_clock_passes(tmp_path, source, part):
    result = check_source(tmp_path, DATABASE + source, check(part))
    assert_passed(result)
    assert result.stats.tried_anything


@pytest.mark.slow
def test_a_hidden_row_is_traced_to_the_line_that_reads_the_clock(tmp_path):
    result = check_source(tmp_path, DATABASE + LOG.format(order="at"), check(STEP_BACK))
    assert "time.time()" in result.finding.diagnostic.location.source
    assert difference(result).endswith("a steady clock gives ('b', some float)")
    assert "actual:   ('a', " in run_reproducer(tmp_path, result).stdout


@pytest.mark.integration
def test_code_that_reads_no_clock_passes_without_a_clock_change(tmp_path):
    with Runner(write_check_file(tmp_path, INBOX)) as runner:
        result = runner.run(check(STEP_BACK))
    assert (result.status, list(result.stats)) == (Status.PASSED, [TIMELESS_CALLS])


@pytest.mark.parametrize("zone", ZONES, ids=lambda zone: zone.name)
def test_each_zone_changes_at_the_listed_instants_and_not_at_those_of_the_controls(zone):
    def jump(plan):
        before, after = (datetime.fromtimestamp(plan.instant + offset, ZoneInfo(zone.name)) for offset in (-1, 0))
        return after.utcoffset() - before.utcoffset()

    for plan in zone.plans:
        assert jump(plan) == timedelta(hours=1 if plan.change is ClockChange.DST_BEGINS else -1)
        assert [jump(control) for control in plan.controls] == [timedelta(0), timedelta(0)]
