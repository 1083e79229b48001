"""Whichever driver the code uses, its statements are failpoints, and its reproducers count them as the check does."""

import pytest

from fencepost.findings.diagnostics import Role
from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, Status
from fencepost.gate.settings import RunSettings
from tests.storage.postgres.clients import CHECK_FILES

pytestmark = pytest.mark.slow

# A second fault for each client, besides the kill, with the operation that it breaks.
OTHER_FAULTS = {
    "psycopg": ("server", "add_again", Kind.DUPLICATE_WRITE),
    "psycopg2": ("interrupt", "add_in_steps", Kind.PARTIAL_WRITE),
    "pg8000": ("server", "add_again", Kind.DUPLICATE_WRITE),
    "asyncpg with a pool": ("server", "add_again", Kind.DUPLICATE_WRITE),
}

CLAIM = """
import psycopg2
from fencepost import Call, Model

class OneJob(Model):
    empty = "free"
    def actions(self, state):
        return [Call("claim")]
    def claim(self, state):
        return "taken", state == "free"

MODEL = OneJob()

def open(url):
    con = psycopg2.connect(url)
    con.autocommit = True
    db = con.cursor()
    db.execute("CREATE TABLE IF NOT EXISTS jobs AS SELECT 1 AS id, false AS taken")
    return db

def close(db):
    db.connection.close()

def observe(url):
    db = open(url)
    db.execute("SELECT CASE WHEN taken THEN 'taken' ELSE 'free' END FROM jobs")
    (state,) = db.fetchone()
    close(db)
    return state

def claim(db):
    db.execute("UPDATE jobs SET taken = true WHERE id = (SELECT id FROM jobs WHERE NOT taken LIMIT 1 {locking})")
    return db.rowcount == 1
"""


def runner_for(directory, source, database=""):
    file = directory / "check_counter.py"
    file.write_text(source)
    return Runner(file, RunSettings(database=database))


def confirmed_diagnostic(result):
    assert result.status is Status.FAILED, result.message
    assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail
    return result.finding.diagnostic


@pytest.mark.parametrize("client", CHECK_FILES)
def test_the_correct_call_passes_and_the_incorrect_ones_fail(client, server, tmp_path):
    source = CHECK_FILES[client]
    with runner_for(tmp_path, source, server.url.text) as runner:
        correct = runner.run(Check("kill", "add"))
        assert (correct.status, correct.unseen_drivers) == (Status.PASSED, [])
        assert "add" in correct.disturbed

        diagnostic = confirmed_diagnostic(runner.run(Check("kill", "add_in_steps")))
        (update,) = (entry for entry in diagnostic.timeline if entry.role is Role.ACCESS and "UPDATE" in entry.text)
        assert update.text == "UPDATE counter SET value = value + 41"
        assert "UPDATE counter" in source.splitlines()[update.location.line - 1]

        if client in OTHER_FAULTS:
            technique, operation, kind = OTHER_FAULTS[client]
            assert confirmed_diagnostic(runner.run(Check(technique, operation))).kind is kind


def test_a_claim_that_goes_wrong_only_after_a_lock_wait_is_reproduced(server, tmp_path):
    with runner_for(tmp_path, CLAIM.format(locking=""), server.url.text) as runner:
        result = runner.run(Check("interleave", "claim"))
    confirmed_diagnostic(result)
    assert any("automatic_commits" in line for line in result.reproducer)


def test_a_claim_that_locks_its_row_waits_for_the_lock_and_passes(server, tmp_path):
    with runner_for(tmp_path, CLAIM.format(locking="FOR UPDATE"), server.url.text) as runner:
        result = runner.run(Check("interleave", "claim", effort=0.2))
    assert result.status is Status.PASSED, result.message
    assert "claim" in result.disturbed


def test_a_statement_that_needs_the_clock_of_another_server_is_an_error(server, tmp_path):
    source = CHECK_FILES["psycopg2"].replace("value + %s", "value + %s WHERE now() > '2000-01-01'")
    with runner_for(tmp_path, source, server.url.text) as runner:
        result = runner.run(Check("kill", "add"))
    assert result.status is Status.ERROR
    assert "a statement computes with the server's current time" in result.message


def test_the_response_to_the_commit_of_a_pipeline_can_be_lost(server, tmp_path):
    source = CHECK_FILES["psycopg"].replace("psycopg.connect(url)", "psycopg.connect(url, autocommit=True)")
    source += """
def _add(db, amount):
    with db.pipeline():
        db.execute("UPDATE counter SET value = value + %s RETURNING value", [amount]).fetchone()
"""
    with runner_for(tmp_path, source, server.url.text) as runner:
        assert confirmed_diagnostic(runner.run(Check("server", "add_again"))).kind is Kind.DUPLICATE_WRITE
