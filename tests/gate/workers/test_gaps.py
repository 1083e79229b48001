"""What the user has asked for and was not checked is a gap. A limit of the method is not."""

from pathlib import Path
from types import ModuleType, SimpleNamespace

import pytest

from fencepost.base.errors import Unsupported
from fencepost.base.notices import Topic
from fencepost.gate.runner import Check, Runner, RunnerContext, RunSettings, Status
from fencepost.gate.workers import backlog, gaps, samples, slow
from fencepost.gate.workers.config import read_config
from fencepost.gate.workers.findings import JobDuplicated, JobLost
from fencepost.gate.workers.gaps import Unchecked
from tests.gate.workers.check_files import (
    LEASING_WORKER,
    MARKING_WORKER,
    POPPING_WORKER,
    REDIS_QUEUE,
    SQLITE_QUEUE,
    marking_worker,
    write_check_file,
)

STALE_SUCCESS = Check("held_up", "the start of job a #1")
BASELINE = SimpleNamespace(first_job="a")


def target_with(**options):
    module = ModuleType("mine")
    vars(module).update(options, put=print, __file__="mine.py")
    return SimpleNamespace(path=Path("mine.py"), config=read_config(module))


def script(monkeypatch, module, function, *outcomes):
    """Make the runs of this function return or raise these outcomes in turn."""
    remaining = list(outcomes)

    def run(*_arguments, **_options):
        outcome = remaining.pop(0)
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    monkeypatch.setattr(module, function, run)


@pytest.fixture
def posted(monkeypatch):
    """The texts of the gaps that are posted in this process."""
    texts = []
    monkeypatch.setattr(gaps, "post", lambda topic, text: topic is Topic.GAP and texts.append(text))
    return texts


def run_and_listen(directory, source, check, database=""):
    """Return the result of a check, and the texts of its gaps."""
    notices = []
    context = RunnerContext(on_notice=notices.append)
    with Runner(write_check_file(directory, source), RunSettings(database=database), context) as runner:
        result = runner.run(check)
    return result, [notice.text for notice in notices if notice.topic is Topic.GAP]


@pytest.mark.parametrize(
    ("options", "can_set_clock", "is_gap"),
    [
        ({}, True, False),
        ({}, False, True),
        ({"LEASE_S": 60}, True, True),
        ({"LEASE_S": 60, "PROMISE": {"held_up": "exactly once"}}, True, False),
    ],
    ids=repr,
)
def test_a_missing_takeover_is_a_gap_if_one_is_expected(options, can_set_clock, is_gap):
    assert bool(gaps.no_takeover(target_with(**options).config, can_set_clock=can_set_clock)) is is_gap


@pytest.mark.parametrize(("promise", "kind"), [("at least once", Unsupported), ("exactly once", Unchecked)])
def test_a_machine_that_stays_busy_is_a_gap_only_if_a_duplicate_is_forbidden(promise, kind, monkeypatch, tmp_path):
    script(monkeypatch, slow, "_attempt", *[slow._MachineStalled()] * slow.ATTEMPTS)
    with pytest.raises(Unsupported, match="'a' ran twice") as error:
        slow.check_slow(target_with(PROMISE=promise), BASELINE, tmp_path, "", effort=1)
    assert error.type is kind


@pytest.mark.parametrize(
    ("promise", "evidence", "is_gap"),
    [("exactly once", None, True), ("at least once", None, False), ("exactly once", "it repeats", False)],
)
def test_a_forbidden_duplicate_that_does_not_repeat_is_a_gap(promise, evidence, is_gap, posted, monkeypatch, tmp_path):
    script(monkeypatch, slow, "_attempt", slow._MachineStalled(), slow.SlowOutcome(evidence, 60))
    assert slow.check_slow(target_with(PROMISE=promise), BASELINE, tmp_path, "", effort=1).evidence == evidence
    assert [text.startswith("mine.py: the slow job 'a' ran twice") for text in posted] == [True] * is_gap


@pytest.mark.parametrize(("promise", "is_gap"), [("at least once", True), ("at most once", False)])
def test_a_forbidden_loss_that_does_not_repeat_is_a_gap(promise, is_gap, posted, monkeypatch, tmp_path):
    script(monkeypatch, samples, "_sample_retry", None, "a sample")
    retries = SimpleNamespace(job="a", attempts=3)
    assert samples.sample_retry(target_with(PROMISE=promise), BASELINE, retries, tmp_path) == "a sample"
    assert [text.startswith("mine.py: job 'a' raised once") for text in posted] == [True] * is_gap


def test_a_loss_does_not_excuse_a_duplicate_after_a_backlog(monkeypatch, tmp_path):
    duplicate = SimpleNamespace(problem=JobDuplicated("a", 2))
    script(monkeypatch, backlog, "_run", duplicate, SimpleNamespace(problem=JobLost("a")))
    assert backlog.check_backlog(target_with(), BASELINE, tmp_path) is duplicate


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "check", "cause"),
    [
        pytest.param(
            SQLITE_QUEUE + MARKING_WORKER + "LEASE_S = 60",
            STALE_SUCCESS,
            "no other worker took over",
            id="a lease that does not expire",
        ),
        pytest.param(
            SQLITE_QUEUE.replace("sqlite3.connect", "__import__('_sqlite3').connect") + LEASING_WORKER,
            Check("killed", "its storage"),
            "no statements were intercepted",
            id="an unseen driver",
        ),
        pytest.param(
            SQLITE_QUEUE + MARKING_WORKER + "PROMISE = {'limited': 'exactly once', 'slow': 'at least once'}",
            Check("enqueued", "before the worker starts"),
            "PROMISE names 'limited', but",
            id="a promise without checks",
        ),
        pytest.param(
            SQLITE_QUEUE + 'connect().execute("CREATE TABLE created_by_the_import (id)")' + MARKING_WORKER,
            Check("enqueued", "idle workers"),
            "the check file can be imported only on an empty storage",
            id="an import that cannot be repeated",
        ),
    ],
)
def test_a_gap_names_the_file_and_its_cause(source, check, cause, tmp_path):
    _result, [gap] = run_and_listen(tmp_path, source, check)
    assert gap.startswith(f"mine.py: {cause}")


@pytest.mark.slow
def test_a_clock_that_cannot_be_set_is_a_gap(other_redis, tmp_path):
    url = f"redis://127.0.0.1:{other_redis.url.port}"
    result, [gap] = run_and_listen(tmp_path, REDIS_QUEUE + POPPING_WORKER, Check("together", "backlog"), url)
    assert result.status is Status.SKIPPED
    assert "run without --database" in gap


@pytest.mark.slow
@pytest.mark.parametrize(("misses", "status", "count"), [(1, Status.PASSED, 0), (gaps.ATTEMPTS, Status.SKIPPED, 1)])
def test_a_worker_that_gets_to_no_job_is_tried_again(misses, status, count, tmp_path):
    starts = str(tmp_path / "starts")
    worker = marking_worker(
        f"with open({starts!r}, 'a') as file: file.write('.')",
        f"if 1 < len(open({starts!r}).read()) <= 1 + {misses}: return",
    )
    source = SQLITE_QUEUE + worker + "PROMISE = 'at most once'"
    result, found = run_and_listen(tmp_path, source, Check("killed", "the start of job a #1"))
    assert (result.status, len(found)) == (status, count)


@pytest.mark.slow
def test_jobs_that_are_missed_only_in_the_first_run_are_a_gap(tmp_path):
    mark = str(tmp_path / "has started")
    worker = marking_worker("import os", f"if not os.path.exists({mark!r}): return os.mkdir({mark!r})")
    result, [gap] = run_and_listen(tmp_path, SQLITE_QUEUE + worker, Check("enqueued", "before the worker starts"))
    assert result.status is Status.PASSED
    assert "did not complete in one run" in gap
