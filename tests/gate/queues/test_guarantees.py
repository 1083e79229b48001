"""``QueueGuarantees`` on real queues. The rules themselves are tested in ``tests/model/test_queue_judge.py``."""

import json
import re
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.results import Check, Reproduction
from fencepost.gate.runner import Runner, RunSettings
from tests.check_files import write_check_file
from tests.corpus.libraries import leased
from tests.gate.queues.support import QUICK, UNIQUE, USUAL, check_file, problems_of, python

pytestmark = pytest.mark.slow


def test_a_lease_that_is_shorter_than_stated_gives_a_job_two_holders(tmp_path):
    with Runner(check_file(tmp_path, leased.Ordinary, "lease_s=75"), QUICK) as runner:
        assert "one-holder" in runner.guarantees.broken


@pytest.mark.parametrize("file", ["shipped_sqlite.py", "shipped_postgres.py"])
def test_a_shipped_queue_keeps_every_guarantee(file):
    with Runner(Path(__file__).parents[3] / "examples" / "queues" / file, RunSettings(effort=0.2)) as runner:
        assert runner.guarantees.measured == (
            f"a lease of 3 s, a backoff of 1 s, 3 attempts, a job expires after 60 s, {UNIQUE}"
        )
        assert runner.guarantees.waived == []
        assert set(runner.guarantees.untried.values()) == {
            "there is no extend()",
            "there is no cancel()",
            "put() offers no delay_s",
            "no function but ack() ends a job",
            "a held job keeps no other back",
        }
        assert {name: result.message for name, result in problems_of(runner, runner.checks).items()} == {}


def test_a_second_runner_takes_over_the_survey(tmp_path):
    with Runner(check_file(tmp_path, leased.HasNoFence), QUICK) as first:
        path = check_file(tmp_path, leased.Ordinary)  # so a survey of its own would differ
        with Runner(path, RunSettings(survey=first.ready.survey)) as second:
            assert second.guarantees == first.guarantees
            assert second.guarantees.broken == ["stale-extend", "stale-nack"]


@pytest.mark.parametrize(
    ("extra", "message"),
    [
        ("del ack", r"ack\(\) is missing; write it like `def ack\(queue, ticket\): "),
        ("def claim(queue, worker): pass", r"claim\(\) must take queue; write it like `def claim\(queue\): "),
        ("def put(queue): pass", r"put\(\) must take queue and job; write it like"),
        (
            "def claim(queue): return queue.claim()",
            r"returned Job\(.*must return None or a pair \(job, ticket\); write",
        ),
        ("def claim(queue): return (job := queue.claim()) and (job.id, job)", r"returns the job 1 after put\('a'\)"),
        ("def claim(queue): queue.claim()", r"claim\(\) returns nothing after put\('a'\)"),
        ("def put(queue, job): queue.put({job})", r"put\(\) raises ProgrammingError"),
        (
            "def open(path): return Ordinary('jobs.db')",
            r":12: open\(\) gets a path or URL, but put",
        ),
        ("def open(path): return Ordinary(':memory:')", r"but put\(\) stores nothing there"),
        ("def open(path): Ordinary(path)", r"make open\(\) return the handle"),
        (
            "async def _fail(job): pass\nasync def nack(queue, ticket): _fail(ticket)",
            r":13: _fail\(\) is never awaited",
        ),
        ("def claim(queue): return (job := queue.claim()) and (job.name, ['x' * 10**6])", "a ticket with 976 KiB"),
        ("def observe(path): pass", r"remove observe\(\)"),
        ("MODEL = QueueGuarantees(waive='fenced')", "cannot waive 'fenced'; the choices are 'fence', "),
    ],
)
def test_a_wrong_role_gets_the_line_to_write(extra, message, tmp_path):
    with pytest.raises(ConfigError, match=message):
        Runner(check_file(tmp_path, leased.Ordinary, extra=extra))


def test_a_run_ends_with_the_table_and_the_reproducer_needs_no_waiting(tmp_path):
    path = check_file(tmp_path, leased.NackChecksOnlyTheStatus, "waive='extend-holds'", "def fail(queue): pass")
    run = python("-m", "fencepost", "gate", path.name, "-k", "guarantees", "--effort=0.01", directory=tmp_path)
    output = " ".join(run.stdout.split())
    assert run.returncode == 1
    assert f"guarantees of mine.py measured: {USUAL}" in output
    for row in ("one-holder kept", "stale-nack broken", "extend-holds waived", "as-stated not tried neither lease_s"):
        assert row in output
    assert 'if that is enough, write QueueGuarantees(waive="fence")' in output
    assert "not judged: whatever needs a third job; " in output
    assert "not checked: mine.py:12: fail() is never called, since the roles are put, " in output
    assert re.search(r"searched: \S+ sequences .*; cut short with \d+ more planned, ", output)
    assert re.search(r"searched: \S+ sequences .* one-holder kept .*? \(\S+ sequences, no race, no kill\)", output)

    verdict = json.loads((tmp_path / "fencepost-results" / "verdict.json").read_text())
    assert [failure["guarantee"] for failure in verdict["failures"]] == ["stale-nack"]
    assert verdict["queues"][0]["guarantees"]["stale-nack"] == "broken"
    assert verdict["queues"][0]["evidence"]["one-holder"]["sequence"] > 0

    (reproducer,) = (tmp_path / "fencepost-results").glob("reproduce_*stale_nack.py")
    assert "time.sleep" not in reproducer.read_text()
    assert python(reproducer).returncode == 1
    reproducer.write_text(reproducer.read_text().replace("NackChecksOnlyTheStatus", "Ordinary"))
    assert python(reproducer).returncode == 0


def test_one_line_is_one_finding(tmp_path):
    path = check_file(tmp_path, leased.NackChecksOnlyTheId, "require='fence'")
    run = python("-m", "fencepost", "gate", path.name, "-k", "guarantees", "--effort=0.01", directory=tmp_path)
    output = " ".join(run.stdout.split())
    assert "found: 1 bug" in output
    assert "the same line also breaks stale-nack" in output
    assert 'require="fence" is needless' in output


ON_REDIS = """
import redis.asyncio
from fencepost import QueueGuarantees
MODEL = QueueGuarantees()
async def open(url): return redis.asyncio.Redis.from_url(url, decode_responses=True)
async def close(r): await r.aclose()
async def put(r, job): await r.rpush("jobs", job)
async def claim(r):
    for job in await r.lrange("jobs", 0, -1):
        if await r.set(f"lease:{job}", 1, nx=True, ex=300):
            return job, job
async def ack(r, job): await r.lrem("jobs", 0, job)
async def nack(r, job): await r.delete(f"lease:{job}")
"""


def test_a_reproducer_starts_a_server_and_skips_its_time(tmp_path):
    with Runner(write_check_file(tmp_path, ON_REDIS), QUICK) as runner:
        assert runner.guarantees.measured == f"a lease of 300 s, no backoff, 12 or more attempts, {UNIQUE}"
        finding = runner.run(Check("guarantees", "stale-nack")).finding
    assert finding.reproduction is Reproduction.CONFIRMED
    run = python("-c", "\n".join(finding.with_server))
    assert (run.returncode, run.stderr) == (1, "")


def test_chaos_reports_a_guarantee_that_is_broken_without_a_fault(tmp_path):
    path = check_file(tmp_path, leased.NackChecksOnlyTheStatus)
    run = python("-m", "fencepost", "chaos", path.name, "--minutes", "0.01", directory=tmp_path)
    assert run.returncode == 1
    assert "error[broken-guarantee]: stale-nack: " in run.stdout
    rows = json.loads((tmp_path / "fencepost-results" / "verdict.json").read_text())["techniques"]
    assert "interleave" in [row["technique"] for row in rows]  # however short the campaign


@pytest.mark.parametrize("command", ["explore", "bench"])
def test_a_command_that_needs_an_exact_model_says_so(command, tmp_path):
    run = python("-m", "fencepost", command, check_file(tmp_path, leased.Ordinary), directory=tmp_path)
    assert run.returncode == 2
    assert "only `fencepost gate` and `fencepost chaos` can use QueueGuarantees" in " ".join(run.stdout.split())
