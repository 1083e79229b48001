"""What was not examined must show in the results, and must not keep anything else from being examined."""

import contextlib
from types import SimpleNamespace

import pytest

from fencepost.schedules.executions import Diverged, Request, Stalled
from fencepost.storage.postgres.server import SERVER_VARIABLE, choose_server
from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import JobState
from fencepost.web.data.obstacles import Aborted, InternalFailure, NotExamined, Unstaged
from fencepost.web.data.options import Options
from fencepost.web.examiner.examination import Examination
from fencepost.web.examiner.obstacles import as_obstacle
from fencepost.web.examiner.process import Examiner
from fencepost.web.execution.branches import receive
from fencepost.web.execution.replayer import Workspace
from fencepost.web.replay.server import ForkServer
from tests.web.replays import in_replay
from tests.web.service.support import job_for, obstacles


@pytest.mark.parametrize(("error", "kind"), [(KeyError(), InternalFailure), (Stalled(), Aborted)])
def test_a_bug_or_a_timeout_in_the_race_of_a_pair_keeps_the_run_from_passing(error, kind):
    state = JobState()
    state.fail(job_for("POST /a", "POST /b"), as_obstacle(error))
    assert list(map(type, state.results.endpoints["POST /a"].obstacles)) == [kind]


def test_a_pair_does_not_blame_one_endpoint_for_the_obstacle_of_the_other():
    state = JobState()
    state.fail(job_for("POST /a", "POST /b"), NotExamined("has odd rows"))
    assert state.results.endpoints["POST /a"].blockers(is_sqlite_only=False) == []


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
    (state,) = Examiner(choose_server(None), tmp_path, Options()).examine(
        job_for("POST /a"), [ours], Workspace(None, "", Options())
    )
    results = state.results
    reason = "has odd rows" if is_reachable else "cannot be replayed without the PostgreSQL server"
    assert obstacles(results) == {"POST /a": [reason]}
    assert bool(results.failures) != is_reachable


def test_a_bug_in_a_fork_is_not_blamed_on_the_request():
    def run(_link):
        ours, theirs = Channel.pair()
        _lifeline, their_lifeline = Channel.pair()
        ForkServer(None, 0, None, [], {})._in_fork([theirs, their_lifeline], lambda: 1 / 0)
        return type(ours.receive())

    assert in_replay(run).value is InternalFailure


def test_a_pair_that_does_not_race_is_left_to_another_test(monkeypatch, tmp_path):
    monkeypatch.setattr(Workspace, "copy_for", lambda *_: SimpleNamespace(caveats=[]))
    monkeypatch.setattr(Workspace, "prepare", lambda *_: None)

    def refuse(*_, **__):
        raise Unstaged("they do not use the same rows")

    monkeypatch.setattr(Examination, "examine_pair", refuse)
    monkeypatch.setattr(Examiner, "_outage", lambda _: None)
    job = job_for("POST /a", "POST /b")
    (state,) = Examiner(None, tmp_path, Options()).examine(job, list(Channel.pair()), Workspace(None, "", Options()))
    assert (state.is_examined, obstacles(state.results)) == (False, {})
    assert state.results.pairs.unstaged == {("POST /a", "POST /b"): "they do not use the same rows"}


@pytest.mark.slow
def test_replays_that_do_less_than_their_tests(project):
    outcome = project("django_hazards").run("test_stock.py")
    assert "3 passed" in outcome.output
    assert outcome.examined == {"POST /take_and_visit", "POST /sell"}
    unwritten = ["writes visits_item in its test, but not when it is replayed on PostgreSQL"]
    assert outcome.obstacles("POST /take_or_visit") == outcome.obstacles("POST /take_and_visit") == unwritten
    assert any("POST /take_and_visit" in error for error in outcome.report["errors"])  # although it was examined

    (obstacle,) = outcome.obstacles("POST /sell")
    assert obstacle.startswith("starts the program /bin/true")
    assert outcome.symptoms() == {"POST /sell": {"accepted-twice"}}


@pytest.mark.slow
@pytest.mark.essential
def test_a_replay_that_varies_shows_the_two_statements_without_values(project):
    outcome = project("django_hazards").run("test_moods.py")
    (obstacle,) = outcome.obstacles("POST /waver")
    assert obstacle.startswith("behaves differently each time that it is replayed (once `SELECT ")
    assert "FROM visits_item WHERE name = ? LIMIT ?`" in obstacle
    assert "FROM visits_shelf WHERE load = ? LIMIT ?`" in obstacle
    assert obstacle in " ".join(outcome.summary.split())


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("INSERT INTO pin VALUES ('it''s', E'a\\'b', $$c$$, 4711) /* d */", "INSERT INTO pin VALUES (?, ?, ?, ?)"),
        ("bank.charge(card='4242')", "bank.charge"),
        ("cache.get 'reset:hunter2'", "cache.get"),
        ("SET reset:hunter2 1", "SET"),
    ],
)
def test_the_steps_that_differ_have_no_values_and_do_not_make_another_obstacle(text, shown):
    obstacle = as_obstacle(Diverged("", (Request(text), None)))
    assert obstacle.detail == f"once `{shown}`, and once nothing"
    unknown = as_obstacle(Diverged(""))
    assert (str(obstacle), obstacle.code) == (unknown.text, unknown.code)  # for tried fixes and accepted entries


@pytest.mark.slow
def test_neither_a_failure_on_postgresql_nor_a_second_bug_goes_unnoticed(project):
    hazards = project("django_hazards")
    arguments = ["test_shelves.py", "--fencepost-pairs=0"]
    outcome = hazards.run(*arguments, "-o", "fencepost_sqlite_only=true", "--fencepost-accept")
    assert outcome.exit_status == 0
    assert "up to a loop that seems to poll" in " ".join(outcome.summary.split())
    lock = 'select_for_update(of=["self"])'
    assert {each["endpoints"][0] for each in outcome.report["findings"] if lock in each["help"]} == {"POST /read_join"}

    follow_advice = ("visits/shelves.py", '("item").get()', f'("item").{lock}.get()')
    add_bug = ("visits/shelves.py", 'F("sold")', "Item.objects.get().sold")
    hazards.edit([follow_advice, add_bug])
    outcome = hazards.run(*arguments)
    failing = {error.partition(" fails when it is replayed on PostgreSQL")[0] for error in outcome.report["errors"]}
    assert failing == {"POST /lock_outside", "POST /lock_join", "POST /catch_error"}
    assert [entry["endpoints"] for entry in outcome.report["stale"]] == [["POST /read_join"]]
    assert "affects visits_item.stock, but this affects visits_item.sold" in outcome.summary
    assert "| Item.objects.update(sold=" in outcome.summary
    assert outcome.exit_status == 1


@pytest.mark.slow
def test_an_option_without_effect_is_a_gap_in_a_whole_run(project):
    counter = project("flask_counter")
    others = ("killing_the_service", "nothing_of_fencepost_is_imported", "pressing_ctrl_c")
    counter.edit([("test_counter.py", f"def test_{name}", f"def {name}") for name in others])
    outcome = counter.run("--fencepost-accept", "-o", "fencepost_users=cook", "--fencepost-setting=AUTOCOMMIT=True")
    assert outcome.report["errors"] == [
        "cook in fencepost_users is no table of the database; correct or remove it",
        "the setting AUTOCOMMIT is Django's, and has no effect on SQLAlchemy; remove it",
    ]
    assert outcome.exit_status == 2
