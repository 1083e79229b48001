"""What was not examined must show in the results, and must not keep anything else from being examined."""

import contextlib
from types import SimpleNamespace

import pytest

from fencepost.schedules.executions import Stalled
from fencepost.storage.postgres.server import SERVER_VARIABLE, choose_server
from fencepost.web.channel import Channel
from fencepost.web.examination.examiner import Examiner
from fencepost.web.examination.ledger import MAX_ATTEMPTS, PASSED_OVER, Ledger
from fencepost.web.examination.replayer import receive
from fencepost.web.examination.scenarios import Examination, as_obstacle
from fencepost.web.examination.workspace import Workspace
from fencepost.web.jobs import Claim, Done, Job, Task
from fencepost.web.obstacles import Aborted, InternalFailure, NotExamined
from fencepost.web.options import Options
from fencepost.web.records import OrmName, RecordedRequest, Snapshot
from fencepost.web.replay.server import ForkServer
from tests.web.replays import in_replay


def job_for(*endpoints, features=()):
    recordings = [
        RecordedRequest(endpoint=name, test="", status=200, orm=OrmName.DJANGO, snapshot=Snapshot({}))
        for name in endpoints
    ]
    return Job(dict(enumerate(recordings)), [Task(tuple(range(len(endpoints))), frozenset(features))])


def claim(ledger, endpoint, features):
    return ledger.claim(Claim(frozenset(features), endpoint))


def finish(ledger, endpoint, features, obstacle=None):
    job, done = job_for(endpoint, features=features), Done()
    if obstacle:
        done.fail(job, job.tasks[0], NotExamined(obstacle))
    ledger.begin_job()
    ledger.end_job(job, done)


def obstacles(results):
    return {name: list(map(str, endpoint.obstacles)) for name, endpoint in results.endpoints.items()}


def test_an_endpoint_is_not_covered_by_a_request_that_was_not_examined():
    ledger = Ledger()
    assert claim(ledger, "POST /a", "xy")
    assert not claim(ledger, "POST /a", "xy")
    assert not claim(ledger, "GET /b", "x")
    finish(ledger, "POST /a", "xy", "fails")
    assert obstacles(ledger.results()) == {"POST /a": ["fails"], "GET /b": [PASSED_OVER]}

    assert claim(ledger, "GET /c", "x")
    finish(ledger, "GET /c", "x")
    assert obstacles(ledger.results()) == {"POST /a": ["fails"]}


def test_a_failure_releases_only_what_nobody_has_examined_and_not_forever():
    ledger = Ledger()
    assert claim(ledger, "GET /a", "x")
    finish(ledger, "GET /a", "x")
    for _ in range(MAX_ATTEMPTS):
        assert claim(ledger, "GET /b", "xy")
        finish(ledger, "GET /b", "xy", "fails")
        assert not claim(ledger, "GET /a", "x")
    assert not claim(ledger, "GET /b", "xy")


@pytest.mark.parametrize(("error", "kind"), [(KeyError(), InternalFailure), (Stalled(), Aborted)])
def test_a_bug_or_a_timeout_in_the_race_of_a_pair_keeps_the_run_from_passing(error, kind):
    job, done = job_for("POST /a", "POST /b"), Done()
    done.fail(job, job.tasks[0], as_obstacle(error))
    assert list(map(type, done.results.endpoints["POST /a"].obstacles)) == [kind]


def test_a_replay_that_gets_killed_is_aborted():
    ours, theirs = Channel.pair()
    theirs.close()
    with contextlib.closing(ours), pytest.raises(Aborted):
        receive(ours)


@pytest.mark.parametrize("is_reachable", [True, False])
def test_the_loss_of_the_server_is_not_blamed_on_a_request(monkeypatch, tmp_path, is_reachable):
    def refuse(*_):
        raise NotExamined("has odd rows")

    monkeypatch.setattr(Workspace, "copy_for", refuse)
    if not is_reachable:
        monkeypatch.setenv(SERVER_VARIABLE, f"postgresql://user@/postgres?host={tmp_path}")
    ours, theirs = Channel.pair()
    theirs.close()
    results = Examiner(choose_server(None), tmp_path, Options())._examine(job_for("POST /a"), [ours], None).results
    reason = "has odd rows" if is_reachable else "cannot be replayed without the PostgreSQL server"
    assert obstacles(results) == {"POST /a": [reason]}
    assert bool(results.failures) != is_reachable


def test_a_bug_in_a_fork_is_not_blamed_on_the_request():
    def run(_link):
        ours, theirs = Channel.pair()
        _lifeline, their_lifeline = Channel.pair()
        ForkServer(None, 0, None, [])._in_fork([theirs, their_lifeline], lambda: 1 / 0)
        return type(ours.receive())

    assert in_replay(run).value is InternalFailure


def test_a_pair_that_does_not_race_is_left_to_another_test(monkeypatch, tmp_path):
    monkeypatch.setattr(Workspace, "copy_for", lambda *_: SimpleNamespace(caveats=[]))
    monkeypatch.setattr(Workspace, "prepare", lambda *_: None)
    monkeypatch.setattr(Examination, "examine_pair", lambda *_: False)
    job = job_for("POST /a", "POST /b")
    done = Examiner(None, tmp_path, Options())._examine(job, list(Channel.pair()), None)
    assert (done.unexamined, obstacles(done.results)) == (job.tasks, {})


def test_replays_that_do_less_than_their_tests(project):
    outcome = project("django_hazards").run("test_stock.py")
    assert "3 passed" in outcome.output
    assert outcome.examined == {"POST /take_and_visit", "POST /sell"}
    unwritten = ["writes visits_item in its test, but not when it is replayed on PostgreSQL"]
    assert outcome.obstacles("POST /take_or_visit") == outcome.obstacles("POST /take_and_visit") == unwritten

    (obstacle,) = outcome.obstacles("POST /sell")
    assert "repairs.txt" in obstacle
    assert outcome.symptoms() == {"POST /sell": {"accepted-twice"}}
