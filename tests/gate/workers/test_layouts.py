"""A result is found wherever a queue keeps it, and the run names what it has not seen."""

import pytest

from fencepost.base.notices import Topic
from fencepost.gate.runner import Check, Runner, RunnerContext
from tests.corpus import source_of
from tests.gate.techniques.support import replace_once
from tests.gate.workers.check_files import MARKING_WORKER, REDIS_QUEUE, SQLITE_QUEUE, write_check_file

pytestmark = pytest.mark.slow


IN_FILES = source_of("workers/files")

LEASING_WORKER_THAT_WAITS = """
def worker():  # it exits if a job raises
    con = connect()
    first = "(SELECT min(id) FROM jobs WHERE status = 'new' OR status < datetime('now'))"
    take = f"UPDATE jobs SET status = datetime('now', '+9 minutes') WHERE id = {first} RETURNING id, name"
    while True:
        for id, name in con.execute(take).fetchall():
            did(name)
            finish(con, id)
        time.sleep(0.05)
"""


@pytest.mark.parametrize(
    ("source", "check", "text", "topic"),
    [
        pytest.param(
            SQLITE_QUEUE + MARKING_WORKER + 'PROMISE = "at most once"',
            "held_up[the start of job a #1]",
            "no other worker took over the job of a paused one",
            Topic.ADVICE,
            id="no takeover",
        ),
        pytest.param(
            SQLITE_QUEUE + 'connect().execute("CREATE TABLE created_by_the_import (id)")' + LEASING_WORKER_THAT_WAITS,
            "held_up[the start of job a #1]",
            "could not learn how a success is stored after a takeover",
            Topic.GAP,
            id="no sample of a takeover",
        ),
        pytest.param(IN_FILES, "held_up[did a #1]", "no stored result tells", Topic.ADVICE, id="no result"),
        pytest.param(
            replace_once(IN_FILES, 'file.rename(f"{name}.0.job")', "file.unlink()"),
            "killed[a failed job]",
            "no lasting record of a job that is given up",
            Topic.ADVICE,
            id="no dead letter",
        ),
        pytest.param(
            IN_FILES,
            "killed[did a #1]",
            "files whose content Fencepost does not read (*.*.job)",
            Topic.ADVICE,
            id="files",
        ),
        pytest.param(
            REDIS_QUEUE + "import sqlite3\ndef worker():\n    sqlite3.connect('own.db').execute('CREATE TABLE t (a)')\n"
            "    while job := connect().lpop('jobs'): did(job)\nPROMISE = 'at most once'",
            "stopped[did a #1]",
            "files whose content Fencepost does not read (own.db)",
            Topic.ADVICE,
            id="SQLite beside a server",
        ),
    ],
)
def test_the_run_names_what_was_not_seen(source, check, text, topic, tmp_path):
    notices = []
    technique, _, part = check.removesuffix("]").partition("[")
    with Runner(write_check_file(tmp_path, source), context=RunnerContext(on_notice=notices.append)) as runner:
        runner.run(Check(technique, part))
    assert [notice.topic for notice in notices if text in notice.text] == [topic]
    assert topic is Topic.GAP or Topic.GAP not in {notice.topic for notice in notices}
