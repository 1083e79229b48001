"""Whole workers on PostgreSQL, which Fencepost sees through a proxy in each of their processes."""

import pytest

from tests.gate.workers.check_files import runner_for

FORKING_WORKER = """
import os, urllib.parse
import {driver}
from fencepost import did

def run(sql, *parameters):
    url = urllib.parse.urlsplit(os.environ["DATABASE_URL"])
    con = {driver}.connect(
        user=url.username, password=url.password, host=url.hostname, port=url.port, database=url.path[1:]
    )
    cursor = con.cursor()
    cursor.execute(sql, parameters)
    row = cursor.fetchone() if cursor.description else None
    con.commit()
    con.close()
    return row

def make():
    run("CREATE TABLE jobs (name text)")

def put(job):
    run("INSERT INTO jobs VALUES (%s)", job)

def worker():
    run("SELECT count(*) FROM jobs")
    while job := run("SELECT name FROM jobs ORDER BY name"):
        if os.fork() == 0:
            run("DELETE FROM jobs WHERE name = %s", job[0])
            did(job[0])
            os._exit(0)
        os.wait()
"""


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["psycopg2", "pg8000.dbapi"])
def test_a_worker_and_its_forks_have_failpoints(driver, tmp_path):
    with runner_for(tmp_path, FORKING_WORKER.format(driver=driver)) as runner:
        checks = {(check.technique, check.part) for check in runner.checks}
    assert {("killed", "COMMIT #1"), ("unanswered", "COMMIT #2"), ("stopped", "SELECT name FROM jobs #1")} <= checks
    assert ("stopped", "BEGIN #1") not in checks
