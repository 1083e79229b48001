"""``QueueGuarantees`` on queues with a cancel, delays, equal jobs, offered values, and further calls with a ticket."""

import json
import re

import pytest

from fencepost.gate.results import Check, Reproduction, Status
from fencepost.gate.runner import Runner
from tests.gate.queues import featured
from tests.gate.queues.featured import CANCEL, DELAYS, PRIORITIES, by_name, further, limits
from tests.gate.queues.leased import check_file
from tests.gate.queues.support import QUICK, UNIQUE, USUAL, function_of, named, problems_of, python

pytestmark = pytest.mark.integration
slow = pytest.mark.slow

SECOND_COPY = ("one-holder", "ack-is-final", "stale-extend")


def short_id(value):
    """Return the name of a class, or those of the functions in some source code."""
    return named(value) or " ".join(re.findall(r"(?<=def )\w+|waive", str(value)))


@slow
@pytest.mark.parametrize(
    ("cls", "extra", "measured"),
    [
        (featured.Featured, further("reject", "snooze"), ", reject() ends a job, snooze() gives a job back"),
        (
            featured.Featured,
            further("bury", "touch", "retries"),
            ", bury() ends a job, touch() renews a lease, retries() keeps a job",
        ),
        (featured.Featured, "def cancel(queue, ticket): return queue.reject(ticket)", ", cancel() ends a job"),
        (featured.Featured, f"{CANCEL}\n{DELAYS}", ", cancel() refuses a running job"),
        (featured.Featured, f"{PRIORITIES}\n{limits(featured.Featured)}", ""),
        (featured.CancelsRunningJobs, CANCEL, ""),
        (featured.RetriesDeadLetters, further("reject"), ", reject() ends a job"),
        (featured.UniqueWhileWaiting, DELAYS, f", {UNIQUE} until the first starts"),
        (featured.UniqueForever, "", f", {UNIQUE}"),
        (featured.Serial, "", ", jobs run one at a time and in order"),
        (featured.Changes, f"{by_name('run_now')}\n{DELAYS}", ", run_now() keeps a waiting job"),
        (featured.Changes, by_name("postpone"), ", postpone() keeps a waiting job"),
        (featured.Changes, by_name("redrive"), ", redrive() keeps a waiting job"),
        (
            featured.Changes,
            by_name("pause", "resume"),
            ", pause() cancels a job, pause() refuses a running job, resume() keeps a waiting job",
        ),
        (
            featured.Changes,
            by_name("upsert"),
            ", upsert() keeps a waiting job and repeats a running one and repeats a finished one",
        ),
    ],
    ids=short_id,
)
def test_a_correct_queue_is_measured_and_passes(cls, extra, measured, tmp_path):
    with Runner(check_file(tmp_path, cls, extra=extra), QUICK) as runner:
        assert runner.guarantees.measured == USUAL + measured
        assert {name: result.message for name, result in problems_of(runner, runner.checks).items()} == {}


@slow
@pytest.mark.parametrize(
    ("cls", "options", "extra", "culprits"),
    [
        (featured.RejectHasNoFence, "", further("reject"), {("stale-reject", "reject")}),
        (featured.RejectHasNoFence, "waive='fence'", further("reject"), set()),
        (featured.RetriesWhatAStaleTicketHasRejected, "", further("reject"), {("stale-reject", "reject")}),
        (featured.NoReleaseHasAFence, "", further("snooze"), {("stale-nack", "nack"), ("stale-nack", "snooze")}),
        (featured.StaleNackRevivesARejectedJob, "", further("reject"), {("ack-is-final", "nack")}),
        (featured.StaleNackRevivesTheOnlyJob, "", further("reject"), {("ack-is-final", "nack")}),
        (featured.TouchHasNoFence, "", further("touch"), {("stale-extend", "touch")}),
        (featured.SweepRevivesCancelledJobs, "", CANCEL, {("cancel-is-final", "sweep")}),
        (featured.NackRevivesCancelledJobs, "waive='fence'", CANCEL, {("cancel-is-final", "nack")}),
        (featured.RefusedCancelDropsARetry, "", CANCEL, {("no-job-lost", "cancel")}),
        (featured.RemembersARefusedCancel, "", CANCEL, {("no-job-lost", "cancel")}),
        (featured.HalvesDelays, "", DELAYS, {("not-early", "put")}),
        (featured.DelaysForever, "", DELAYS, {("no-job-lost", "put")}),
        (featured.NackWakesAll, "", DELAYS, {("not-early", "nack")}),
        (featured.AcksByName, "", "", {("equal-jobs", "ack")}),
        (featured.AcksByName, "waive='equal-jobs'", "", set()),
        (featured.PutRestartsAnEqualJob, "", "", {("equal-jobs", "put")}),
        (featured.SweepClashesWithAnEqualJob, "", "", {("equal-jobs", "sweep")}),
        (featured.LimitCountsDeadJobs, "", limits(featured.LimitCountsDeadJobs), {("no-job-lost", "take")}),
        (featured.UrgentJobEndsOthers, "", PRIORITIES, {("no-job-lost", "put")}),
        (featured.RunsARunningJobNow, "", by_name("run_now"), {("one-holder", "move"), ("holder-accepted", "move")}),
        (
            featured.ReplacesOnlyNewJobs,
            "",
            by_name("replace"),
            {(name, "put") for name in SECOND_COPY},
        ),
    ],
    ids=short_id,
)
def test_a_mistake_breaks_its_guarantee_at_its_call(cls, options, extra, culprits, tmp_path):
    with Runner(check_file(tmp_path, cls, options, extra)) as runner:
        problems = problems_of(runner, [each for each in runner.checks if each.technique == "guarantees"]).values()
    assert runner.guarantees.unrepeated == []
    assert {(each.finding.diagnostic.guarantee, function_of(each)) for each in problems} == culprits
    assert all(each.finding.reproduction is Reproduction.CONFIRMED for each in problems)


@slow
@pytest.mark.parametrize(
    ("cls", "extra", "check", "guarantee"),
    [
        (featured.ChecksThenRejects, further("reject"), Check("interleave", "reject"), "stale-reject"),
        (featured.ChecksThenCancels, CANCEL, Check("interleave", "cancel"), "cancel-is-final"),
        (featured.NackRevivesACancelledJobForAMoment, CANCEL, Check("kill", "nack"), "cancel-is-final"),
        (featured.ChecksThenPuts, "", Check("interleave", "put"), "equal-jobs"),
        (featured.ReplacesInTwoSteps, by_name("replace"), Check("kill", "replace"), "no-job-lost"),
        (featured.ChecksThenRunsNow, by_name("run_now"), Check("interleave", "run_now"), "one-holder"),
        (featured.ChecksThenStarts, "", Check("interleave", "claim"), "one-at-a-time"),
        (featured.DelaysInASecondStep, DELAYS, Check("interleave", "put", value="delay_s=300"), "not-early"),
    ],
    ids=short_id,
)
def test_races_and_kills_name_the_guarantee(cls, extra, check, guarantee, tmp_path):
    with Runner(check_file(tmp_path, cls, extra=extra), QUICK) as runner:
        assert check in runner.checks
        assert runner.guarantees.broken == []
        result = runner.run(check)
    assert result.status is Status.FAILED
    assert result.finding.diagnostic.guarantee == guarantee
    assert result.finding.reproduction is Reproduction.CONFIRMED


@slow
def test_a_killed_cancel_may_have_ended_the_lease_and_no_more(tmp_path):
    with Runner(check_file(tmp_path, featured.CancelsInTwoSteps, extra=CANCEL), QUICK) as runner:
        assert runner.run(Check("kill", "cancel")).status is Status.PASSED


@slow
def test_a_lost_equal_job_fails_even_if_its_name_is_its_id(tmp_path):
    with Runner(check_file(tmp_path, featured.KnowsAJobByItsName), QUICK) as runner:
        result = runner.run(Check("guarantees", "equal-jobs"))
    assert result.status is Status.FAILED
    assert any('waive="equal-jobs"' in note for note in result.finding.diagnostic.notes)


@slow
def test_two_values_are_tried_together(tmp_path):
    path = check_file(tmp_path, featured.UrgentJobIgnoresItsDelay, extra=featured.DELAYS_AND_PRIORITIES)
    with Runner(path, QUICK) as runner:
        problems = problems_of(runner, [each for each in runner.checks if each.technique == "guarantees"])
    assert list(problems) == ["guarantees[not-early, delay_s=300, priority=9]"]
    assert all(each.finding.reproduction is Reproduction.CONFIRMED for each in problems.values())


@slow
def test_a_delay_that_lasts_much_too_long_contradicts_the_file(tmp_path):
    with Runner(check_file(tmp_path, featured.DelaysByMinutes, extra=DELAYS), QUICK) as runner:
        assert runner.guarantees.broken == []
        (text,) = runner.guarantees.contradicted.values()
    assert text == "with delay_s=300, a job is handed out only after about 32768 s"


@slow
def test_a_finding_names_its_value_and_the_table_lists_all(tmp_path):
    cls = featured.LimitCountsDeadJobs
    path = check_file(tmp_path, cls, extra=f"{limits(cls)}\n{PRIORITIES}")
    run = python("-m", "fencepost", "gate", path.name, "-k", "guarantees", "--effort", "0.3", directory=tmp_path)
    output = " ".join(run.stdout.split())
    assert "found: 1 bug" in output
    assert "an earlier job is in its way (with limit=1)" in output
    assert re.search(r"reproduce: .*mine.py::guarantees\[no-job-lost( \d)?, limit=1\]'", output)

    (queue,) = json.loads((tmp_path / "fencepost-results" / "verdict.json").read_text())["queues"]
    assert [text.split(" ")[0] for text in queue["values"]] == ["limit=0", "limit=1", "priority=9", "limit=1,"]
    assert queue["guarantees"]["no-job-lost"] == "broken"

    (reproducer,) = (tmp_path / "fencepost-results").glob("reproduce_*.py")
    assert python(reproducer).returncode == 1
    reproducer.write_text(reproducer.read_text().replace(cls.__name__, "Featured"))
    assert python(reproducer).returncode == 0


@slow
def test_a_value_that_fails_at_once_is_a_finding_and_no_mistake_in_the_file(tmp_path):
    extra = "def put(queue, job, name=(None, 'other')): queue.put(name or job)"
    with Runner(check_file(tmp_path, featured.Featured, extra=extra), QUICK) as runner:
        assert "only-what-was-put" in runner.guarantees.broken
