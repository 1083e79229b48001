"""A queue that recovers its running jobs in ``open`` gets a verdict."""

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.check_files import run_checks, write_check_file
from tests.cli.helpers import fencepost
from tests.gate.techniques.support import assert_passed, check_source, replace_once

pytestmark = pytest.mark.slow

SQL = """
def open(address):
    con = _connect(address)
    con.execute("CREATE TABLE IF NOT EXISTS pages (title text PRIMARY KEY, state text)")
    con.execute("UPDATE pages SET state = 'new' WHERE state = 'printing'")
    return con
def submit(con): con.execute("INSERT INTO pages VALUES ('a', 'new') ON CONFLICT DO NOTHING")
def take(con): return con.execute("UPDATE pages SET state = 'printing' WHERE state = 'new'").rowcount
def retry(con): return con.execute("UPDATE pages SET state = 'new' WHERE state = 'printing'").rowcount
def finish(con): return con.execute("UPDATE pages SET state = 'out' WHERE state = 'printing'").rowcount
"""
SQLITE = f"import sqlite3\ndef _connect(path): return sqlite3.connect(path, isolation_level=None)\n{SQL}"
WAL = replace_once(SQLITE, "    return con\n", '    con.execute("PRAGMA journal_mode = WAL")\n    return con\n')
POSTGRES = f"import psycopg\ndef _connect(url): return psycopg.connect(url, autocommit=True)\n{SQL}"
REDIS = """
import redis
def open(url):
    queue = redis.Redis.from_url(url)
    while queue.rpoplpush("printing", "new"): pass
    return queue
def submit(queue): queue.lpush("new", "a")
def take(queue): return queue.rpoplpush("new", "printing")
def finish(queue): return queue.lrem("printing", 1, "a")
"""
FILES = """
import os
def _move(path, old, new):
    try: os.rename(f"{path}.{old}", f"{path}.{new}")
    except FileNotFoundError: return False
    return True
def open(path):
    _move(path, "printing", "new")
    return path
def submit(path): os.close(os.open(f"{path}.new", os.O_CREAT))
def take(path): return _move(path, "new", "printing")
def finish(path):
    try: os.close(os.open(f"{path}.printing", os.O_RDONLY))
    except FileNotFoundError: return False
    return _move(path, "printing", "out")
"""
OBSERVE = 'def observe(path): return sqlite3.connect(path).execute("SELECT * FROM pages").fetchall()\n'
SECOND_OPEN = Check("interleave", "second open")


def assert_confirmed(result, kind):
    assert result.status is Status.FAILED, result.message
    assert result.finding.diagnostic.kind is kind
    assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail


@pytest.mark.parametrize("source", [WAL, POSTGRES, REDIS, FILES], ids=["WAL", "PostgreSQL", "Redis", "files"])
def test_a_second_process_takes_a_running_job_away_and_nothing_else_is_wrong(tmp_path, source):
    others = [Check(technique, "finish", effort=0.2) for technique in ("kill", "interleave")]
    second_open, *results = run_checks(write_check_file(tmp_path, source), SECOND_OPEN, *others)
    assert_confirmed(second_open, Kind.EARLY_RECOVERY)
    assert second_open.finding.diagnostic.location.function == "open"
    assert "ALONE = True" in second_open.finding.diagnostic.help
    for result in results:
        assert_passed(result)


@pytest.mark.timeout(900)
def test_with_one_process_every_technique_passes(tmp_path):
    process = fencepost(tmp_path, "gate", write_check_file(tmp_path, SQLITE + "ALONE = True"), "--effort=0.2", "-n2")
    assert process.returncode == 0, process.stdout


@pytest.mark.parametrize("observe", ["", OBSERVE], ids=["probes", "observe"])
def test_a_kill_meets_a_running_job(tmp_path, observe):
    in_two_steps = """
def retry(con):
    if con.execute("DELETE FROM pages WHERE state = 'printing'").rowcount: submit(con)
ALONE = True
"""
    path = write_check_file(tmp_path, SQLITE + observe + in_two_steps)
    retry, finish = run_checks(path, Check("kill", "retry"), Check("kill", "finish"))
    assert_confirmed(retry, Kind.PARTIAL_WRITE)
    assert_passed(finish)


def test_a_race_meets_a_running_job(tmp_path):
    racy = """
def finish(con):
    if con.execute("SELECT 1 FROM pages WHERE state = 'printing'").fetchall():
        return con.execute("UPDATE pages SET state = 'out'").rowcount
"""
    assert_confirmed(check_source(tmp_path, WAL + racy, Check("interleave", "finish")), Kind.CHECK_THEN_ACT)


def test_open_may_recover_an_expired_lease(tmp_path):
    source = """
import sqlite3, time
WAIT = 61
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS job AS SELECT NULL AS until")
    con.execute("UPDATE job SET until = NULL WHERE until < ?", (time.time(),))
    return con
def take(con): return con.execute("UPDATE job SET until = ? WHERE until IS NULL", (time.time() + 60,)).rowcount
"""
    process = fencepost(tmp_path, "gate", write_check_file(tmp_path, source), "--effort=0.2", "-n2")
    assert process.returncode == 0, process.stdout
