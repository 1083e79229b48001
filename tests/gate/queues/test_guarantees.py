"""``QueueGuarantees`` on real queues. The rules themselves are tested in ``tests/model/test_queue_judge.py``."""

import json
import re
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.results import Check, Reproduction, Status
from fencepost.gate.runner import Runner, RunSettings
from tests.check_files import write_check_file
from tests.gate.queues import leased
from tests.gate.queues.support import QUICK, UNIQUE, USUAL, function_of, named, problems_of, python

pytestmark = pytest.mark.integration
slow = pytest.mark.slow

LOST_LEASE = ["one-holder", "holder-accepted"]
CORRECT = {
    leased.Ordinary: USUAL,
    leased.AcceptsLateAcks: USUAL,
    leased.Silent: USUAL,
    leased.Raises: f"{USUAL}, claim() raises Empty if there is no job",
    leased.ChangesTickets: USUAL,
    leased.FencesByWorker: USUAL,
    leased.RunsOneJobAtATime: f"{USUAL}, jobs run one at a time",
    leased.DelaysNewJobs: USUAL,
    leased.TellsWhetherItRetries: USUAL,
    leased.SweepsInClaim: USUAL,
    leased.WaitsForAJob: USUAL,
    leased.SleepsAfterAClaim: "a lease of 55 s, a backoff of 5 s, 3 attempts",
    leased.SweepsOneJobAtATime: USUAL,
    leased.TakesOneJobPerHandle: USUAL,
    leased.LateAckWorksAndRaises: USUAL,
    leased.CountsInItsTickets: USUAL,
    leased.RecoversOrphansSlowly: USUAL,
    leased.SweepsAfterAGracePeriod: "a lease of 60 s, the job is back after 120 s, a backoff of 5 s, 3 attempts",
    leased.ExtendsByLess: "a lease of 60 s, 10 s after an extend, a backoff of 5 s, 3 attempts",
    leased.Expires: "a lease of 5 s, a backoff of 5 s, 3 attempts, a job expires after 600 s",
    leased.SweepsInOpen: USUAL.replace("60 s", "60 s, an expired job comes back only after a restart"),
    leased.Maildir: "a lease of 30 s, 12 or more attempts",
}


@slow
@pytest.mark.parametrize("cls", CORRECT, ids=named)
def test_a_correct_queue_is_measured_and_passes(cls, tmp_path):
    extra = "POWER_CUT = 'atomic'" if cls is leased.Maildir else ""  # it never syncs
    with Runner(leased.check_file(tmp_path, cls, "expires_s=600" if cls is leased.Expires else "", extra)) as runner:
        assert runner.guarantees.measured == CORRECT[cls]
        assert runner.guarantees.searched.endswith(" of calls on up to two jobs")
        assert {name: result.message for name, result in problems_of(runner, runner.checks).items()} == {}


@slow
@pytest.mark.parametrize(
    ("cls", "options", "culprits"),
    [
        (leased.NackChecksOnlyTheStatus, "", {"stale-nack": "nack"}),
        (leased.NackChecksOnlyTheId, "", {"stale-nack": "nack", "ack-is-final": "nack"}),
        (leased.NackChecksOnlyTheId, "waive='fence'", {"ack-is-final": "nack"}),
        (leased.ExtendChecksOnlyTheStatus, "", {"stale-extend": "extend"}),
        (leased.HasNoFence, "", {"stale-nack": "nack", "stale-extend": "extend"}),
        (leased.HasNoFence, "waive='fence'", {}),
        (leased.AcceptsLateAcks, "require='stale-ack'", {"stale-ack": "ack"}),
        (leased.SweepRevives, "", {"ack-is-final": "sweep"}),
        (leased.SweepIgnoresExtensions, "", {"extend-holds": "sweep"}),
        (leased.SweepTakesLiveLeases, "", {"one-holder": "sweep", "holder-accepted": "sweep"}),
        (leased.RetriesCrashesForever, "", {"crash-uses-attempt": "sweep"}),
        (leased.NeverRecovers, "", {"no-job-lost": "take"}),
        (leased.NackDropsTheJob, "", {"no-job-lost": "nack"}),
        (leased.GivesOneAttempt, "attempts=1", {}),
        (leased.ReusesIds, "", {"no-job-lost": "ack", "holder-accepted": "ack"}),
        (leased.SweepBuriesTheLastAttempt, "", dict.fromkeys(["holder-accepted", "extend-holds"], "sweep")),
        (leased.SweepReleasesAllIfOneHasExpired, "", dict.fromkeys([*LOST_LEASE, "extend-holds"], "sweep")),
        (leased.DeadJobBlocks, "", {"no-job-lost": "take"}),
        (leased.ClaimTakesAll, "", {"no-job-lost": "take"}),
        (leased.LeaseCountsFromThePut, "", dict.fromkeys(LOST_LEASE, "take")),
        (leased.NackReleasesAll, "", dict.fromkeys(LOST_LEASE, "nack")),
        (leased.NackEndsAllLeases, "", dict.fromkeys(LOST_LEASE, "nack")),
        (leased.NackRevivesItsOwnJob, "", {"ack-is-final": "nack"}),
        (leased.ExtendsAll, "", {"lease-ends": "extend"}),
        (leased.ExtendsInMilliseconds, "waive='fence'", {"no-job-lost": "extend"}),
        (leased.SilentAndExtendHasNoFence, "", {"stale-extend": "extend"}),
        (leased.Ordinary, "lease_s=60, attempts=3, require='stale-ack'", {}),
        (leased.Ordinary, "attempts=2", {"as-stated": "nack"}),
        (leased.Ordinary, "attempts=4", {"no-job-lost": "sweep"}),
        (leased.Ordinary, "lease_s=30", {"as-stated": "sweep"}),
    ],
    ids=named,
)
def test_a_mistake_breaks_its_guarantees_and_no_others(cls, options, culprits, tmp_path):
    with Runner(leased.check_file(tmp_path, cls, options)) as runner:
        problems = problems_of(runner, [each for each in runner.checks if each.technique in ("guarantees", "programs")])
    found = {(each.finding.diagnostic.guarantee, function_of(each)) for each in problems.values()}
    assert found == set(culprits.items())
    assert {re.sub(r" \d\]", "]", name) for name in problems} == {f"guarantees[{name}]" for name in culprits}
    for result in problems.values():
        assert result.finding.reproduction is Reproduction.CONFIRMED
        assert result.status is Status.FAILED


@slow
@pytest.mark.parametrize(
    ("cls", "name", "message", "remedy"),
    [
        (leased.ReusesIds, "no-job-lost", "an old ticket of 'a' fits 'b'", "AUTOINCREMENT"),
        (leased.DeadJobBlocks, "no-job-lost", "an earlier job is in its way", "skip a job"),
        (leased.ClaimTakesAll, "no-job-lost", "without ever having been handed out", "take only the job"),
        (leased.NackReleasesAll, "one-holder", "nack() for 'a' also changes 'b'", "only the job of its ticket"),
        (leased.ExtendsInMilliseconds, "no-job-lost", "is never handed out again", "in the unit"),
    ],
    ids=named,
)
def test_the_message_and_the_help_fit_the_cause(cls, name, message, remedy, tmp_path):
    with Runner(leased.check_file(tmp_path, cls)) as runner:
        diagnostic = runner.run(Check("guarantees", name)).finding.diagnostic
    assert message in diagnostic.message
    assert remedy in diagnostic.help


@slow
@pytest.mark.parametrize(
    ("cls", "options", "part", "function", "message"),
    [
        (leased.PurgesWaitingJobs, "", "expiry", "sweep", "vanishes after 3600 s"),
        (leased.ExtendsByLess, "lease_s=60", "extension", "extend", "lasts only 10 s after an extend"),
        (leased.NackDropsTheJob, "attempts=1", "crash attempts", "sweep", "workers die gets 3 attempts"),
        (leased.SweepGrantsOneMore, "attempts=3", "crash attempts", "sweep", "workers die gets 4 attempts"),
    ],
    ids=named,
)
def test_what_only_a_measurement_excuses_is_a_finding(cls, options, part, function, message, tmp_path):
    with Runner(leased.check_file(tmp_path, cls, options), QUICK) as runner:
        problems = problems_of(runner, [each for each in runner.checks if each.technique == "guarantees"])
    ((name, result),) = problems.items()
    assert (name, result.status, function_of(result)) == (f"guarantees[{part}]", Status.FAILED, function)
    assert message in result.message
    assert result.finding.reproduction is Reproduction.CONFIRMED


@slow
def test_a_search_that_is_cut_short_says_so(tmp_path):
    with Runner(leased.check_file(tmp_path, leased.Ordinary), QUICK) as runner:
        assert re.fullmatch(r"\d+ sequences .*; cut short with \d+ more planned, .*", runner.guarantees.searched)


@slow
def test_a_queue_that_says_nothing_is_not_credited_with_its_answers(tmp_path):
    with Runner(leased.check_file(tmp_path, leased.Silent)) as runner:
        assert runner.guarantees.untried["holder-accepted"] == "no function says whether it has accepted a ticket"
        assert runner.run(Check("guarantees", "holder-accepted")).status is Status.SKIPPED


@slow
def test_a_sequential_breach_does_not_hide_a_race_that_breaks_the_same_guarantee(tmp_path):
    with Runner(leased.check_file(tmp_path, leased.RevivesInSequenceAndInARace)) as runner:
        assert runner.guarantees.broken == ["ack-is-final"]
        result = runner.run(Check("interleave", "sweep"))
    assert (result.finding.diagnostic.guarantee, function_of(result)) == ("ack-is-final", "sweep")
    assert not result.finding.without_fault


@slow
def test_a_known_breach_does_not_make_independent_files_depend_on_each_other(tmp_path):
    with Runner(leased.check_file(tmp_path, leased.EqualJobsShareAFile, extra="POWER_CUT = 'atomic'")) as runner:
        assert runner.guarantees.broken == ["equal-jobs"]
        assert not runner.run(Check("power_cut", "1", effort=0.2)).status.is_problem


@slow
def test_a_kill_meets_the_last_attempt(tmp_path):
    with Runner(leased.check_file(tmp_path, leased.BuriesInTwoSteps, "attempts=3"), QUICK) as runner:
        assert runner.guarantees.broken == []
        result = runner.run(Check("kill", "nack"))
    assert result.finding.diagnostic.guarantee == "as-stated"


@slow
def test_a_lease_that_is_shorter_than_stated_gives_a_job_two_holders(tmp_path):
    with Runner(leased.check_file(tmp_path, leased.Ordinary, "lease_s=75")) as runner:
        assert "one-holder" in runner.guarantees.broken


@slow
@pytest.mark.parametrize(
    ("cls", "check", "guarantee"),
    [
        (leased.ClaimsInTwoSteps, Check("interleave", "claim"), "one-holder"),
        (leased.SweepsInTwoSteps, Check("interleave", "sweep"), "one-holder"),
        (leased.ChecksThenNacks, Check("interleave", "nack"), "stale-nack"),
        (leased.FencesByWorkerButChecksThenNacks, Check("interleave", "nack"), "stale-nack"),
        (leased.FencesByWorkerAndParksInNack, Check("kill", "nack"), "no-job-lost"),
        (leased.SweepParksJobs, Check("kill", "sweep"), "no-job-lost"),
        (leased.SweepParksJobs, Check("power_cut", "1"), "no-job-lost"),
        (leased.SweepParksJobsAndHasNoFence, Check("kill", "sweep"), "no-job-lost"),
        (leased.RecoversInOpen, Check("interleave", "second open"), "one-holder"),
    ],
    ids=named,
)
def test_races_and_faults_name_the_guarantee(cls, check, guarantee, tmp_path):
    with Runner(leased.check_file(tmp_path, cls)) as runner:
        assert check in runner.checks
        assert guarantee not in runner.guarantees.broken
        result = runner.run(check)
    assert result.status is Status.FAILED
    assert result.finding.diagnostic.guarantee == guarantee
    assert not result.finding.without_fault
    assert result.finding.reproduction is Reproduction.CONFIRMED


@slow
def test_a_race_that_raises_does_not_hide_a_second_holder(tmp_path):
    with Runner(leased.check_file(tmp_path, leased.ClaimsInTwoStepsAndRaises)) as runner:
        finding = runner.run(Check("interleave", "claim")).finding
    assert finding.diagnostic.guarantee == "one-holder"
    assert "no-exceptions" in finding.also_broken


@slow
def test_a_queue_without_leases_passes_if_it_is_alone(tmp_path):
    with Runner(leased.check_file(tmp_path, leased.RecoversInOpen, extra="ALONE = True")) as runner:
        assert runner.guarantees.measured == "no lease, a restart ends each claim, a backoff of 5 s, 3 attempts"
        assert runner.guarantees.untried["stale-nack"] == "no job is taken away from a worker that is alive"
        assert {name: result.message for name, result in problems_of(runner, runner.checks).items()} == {}


@slow
@pytest.mark.parametrize("file", ["shipped_sqlite.py", "shipped_postgres.py"])
def test_a_shipped_queue_keeps_every_guarantee(file):
    with Runner(Path(__file__).parents[3] / "examples" / "queues" / file) as runner:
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


@slow
def test_a_second_runner_takes_over_the_survey(tmp_path):
    with Runner(leased.check_file(tmp_path, leased.HasNoFence)) as first:
        path = leased.check_file(tmp_path, leased.Ordinary)  # so a survey of its own would differ
        with Runner(path, RunSettings(survey=first.ready.survey)) as second:
            assert second.guarantees == first.guarantees
            assert second.guarantees.broken == ["stale-extend", "stale-nack"]


@slow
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
        Runner(leased.check_file(tmp_path, leased.Ordinary, extra=extra))


def test_a_run_ends_with_the_table_and_the_reproducer_needs_no_waiting(tmp_path):
    path = leased.check_file(tmp_path, leased.NackChecksOnlyTheStatus, "waive='extend-holds'", "def fail(queue): pass")
    run = python("-m", "fencepost", "gate", path.name, "-k", "guarantees", directory=tmp_path)
    output = " ".join(run.stdout.split())
    assert run.returncode == 1
    assert f"guarantees of mine.py measured: {USUAL}" in output
    for row in ("one-holder kept", "stale-nack broken", "extend-holds waived", "as-stated not tried neither lease_s"):
        assert row in output
    assert 'if that is enough, write QueueGuarantees(waive="fence")' in output
    assert "not judged: whatever needs a third job; " in output
    assert "not checked: mine.py:12: fail() is never called, since the roles are put, " in output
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


@slow
def test_one_line_is_one_finding(tmp_path):
    path = leased.check_file(tmp_path, leased.NackChecksOnlyTheId, "require='fence'")
    run = python("-m", "fencepost", "gate", path.name, "-k", "guarantees", directory=tmp_path)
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


@slow
def test_a_reproducer_starts_a_server_and_skips_its_time(tmp_path):
    with Runner(write_check_file(tmp_path, ON_REDIS)) as runner:
        assert runner.guarantees.measured == f"a lease of 300 s, no backoff, 12 or more attempts, {UNIQUE}"
        finding = runner.run(Check("guarantees", "stale-nack")).finding
    assert finding.reproduction is Reproduction.CONFIRMED
    run = python("-c", "\n".join(finding.with_server))
    assert (run.returncode, run.stderr) == (1, "")


@slow
def test_chaos_reports_a_guarantee_that_is_broken_without_a_fault(tmp_path):
    path = leased.check_file(tmp_path, leased.NackChecksOnlyTheStatus)
    run = python("-m", "fencepost", "chaos", path.name, "--minutes", "0.01", directory=tmp_path)
    assert run.returncode == 1
    assert "error[broken-guarantee]: stale-nack: " in run.stdout
    rows = json.loads((tmp_path / "fencepost-results" / "verdict.json").read_text())["techniques"]
    assert "interleave" in [row["technique"] for row in rows]  # however short the campaign


@slow
@pytest.mark.parametrize("command", ["explore", "bench"])
def test_a_command_that_needs_an_exact_model_says_so(command, tmp_path):
    run = python("-m", "fencepost", command, leased.check_file(tmp_path, leased.Ordinary), directory=tmp_path)
    assert run.returncode == 2
    assert "only `fencepost gate` and `fencepost chaos` can use QueueGuarantees" in " ".join(run.stdout.split())
