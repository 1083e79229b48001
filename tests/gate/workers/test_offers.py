"""Which job gets which of the values that ``put`` offers, and which checks a value adds."""

import sys
from dataclasses import replace
from types import SimpleNamespace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.deployment.protocol import WorkerFailpointKind
from fencepost.gate.workers.baseline import BaselineFailpoint, Code, WorkerBaseline
from fencepost.gate.workers.choices import Choice, parts_of_choices
from fencepost.gate.workers.events import WorkerEvent
from fencepost.gate.workers.offers import PAUSED_JOB, Offer, choices_of, read_values
from fencepost.gate.workers.producers import RIVAL_JOB
from fencepost.gate.workers.run import FEW_JOBS, WorkerTraits
from fencepost.gate.workers.stalls import NEW_JOBS
from fencepost.model.queues.values import Value, Values
from fencepost.program.worker_startup import import_check_file, put_arguments


@pytest.fixture
def load(tmp_path, monkeypatch):
    def load(source):
        path = tmp_path / "offering.py"
        path.write_text(source)
        monkeypatch.setitem(sys.modules, path.stem, None)  # so that the import is undone
        return import_check_file(str(path), package=None)

    return load


def labels(choices):
    return [Values(chosen=chosen).label for chosen in choices]


@pytest.mark.parametrize(
    ("parameters", "expected"),
    [
        ("", []),
        (", queue='mail', delay_s=0, tags=()", []),
        (", delay_s=(300, None)", ["delay_s=300"]),
        (", delay_s=(300,)", ["delay_s=300"]),
        (", delay_s=(0, 1), *, priority=(0, 9)", ["delay_s=1", "priority=9", "delay_s=1, priority=9"]),
    ],
)
def test_each_other_value_and_each_pair_is_a_choice(load, parameters, expected):
    assert labels(choices_of(read_values(load(f"def put(job{parameters}): ...")))) == expected


def test_put_gets_the_objects_that_it_offers(load):
    module = load("HIGH = object()\ndef put(job, queue='q', delay_s=(9, 0), /, *, priority=(None, HIGH)): ...")
    values = read_values(module)
    positions = Offer(replace(values, chosen=values.others)).positions("ac")
    assert put_arguments(module.put, "a", positions["a"]) == (("a", "q", 9), {"priority": module.HIGH})
    assert put_arguments(module.put, "c", positions["c"]) == (("c", "q", 0), {"priority": None})


def test_only_the_jobs_under_test_get_the_chosen_value():
    offer = Offer(Values(chosen=(Value("put", "priority", 1, "priority=9"),)))
    assert {offer.label_of(job) for job in (*FEW_JOBS, PAUSED_JOB)} == {"priority=9"}
    assert {offer.label_of(job) for job in (*NEW_JOBS, RIVAL_JOB)} == {""}


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("def put(job, delay_s=(0, -1)): ...", "a delay must be None, or from 0 to"),
        ("@(lambda put: lambda *args: put(*args))\ndef put(job, delay_s=(0, 1)): ...", "a decorator hides"),
    ],
)
def test_an_offer_that_cannot_be_used_is_refused(load, source, message):
    with pytest.raises(ConfigError, match=message):
        read_values(load(source))


def failpoint(name, *events, **options):
    kind = WorkerFailpointKind.JOB_START if "start" in name else WorkerFailpointKind.STATEMENT
    code = Code(name.partition(" #")[0], 0)
    return BaselineFailpoint(name, kind, frozenset(events), precedes_jobs=False, code=code, **options)


def baseline(*failpoints, lead_s=0, puts=()):
    traits = WorkerTraits(lead_s=lead_s)
    return WorkerBaseline(
        failpoints, traits, "a", frozenset(), None, frozenset(), can_set_clock=True, failpoints_of_put=puts
    )


def added_checks(usual, *baselines, delay_s=0):
    target = SimpleNamespace(
        config=SimpleNamespace(lease_s=60, states_lease=True),
        values=Values(chosen=(Value("put", "delay_s", 1, "", delay_s),)),
    )
    parts = parts_of_choices(usual, {str(index): Choice(target, each) for index, each in enumerate(baselines)})
    names = [{f"{technique}[{part}]" for technique, names in each.items() for part in names} for each in parts.values()]
    assert all(each >= ALWAYS for each in names)
    return [each - ALWAYS for each in names]


ALWAYS = {"killed[the start of job a #1]", "stopped[the start of job a #1]", "together[1]", "enqueued[idle workers]"}
FETCH = failpoint("SELECT #1", WorkerEvent.HELD_UP, is_fetch=True)
CLAIM = failpoint("UPDATE #1", WorkerEvent.KILLED)
USUAL = baseline(FETCH, failpoint("DELETE #1"), CLAIM)


def test_a_value_that_changes_no_statement_adds_few_checks():
    assert added_checks(USUAL, USUAL) == [set()]


def test_a_statement_that_now_writes_is_checked_once_along_with_the_reads():
    moving = baseline(FETCH, *(failpoint(f"DELETE #{n}", WorkerEvent.KILLED) for n in (1, 2)), CLAIM)
    assert added_checks(USUAL, moving, moving) == [{"killed[DELETE #1]", "held_up[SELECT #1]"}, set()]


def test_a_usual_write_is_checked_again_if_its_job_is_not_due_yet():
    early, due = baseline(CLAIM, lead_s=2), baseline(replace(CLAIM, follows_delay=True), lead_s=2)
    assert added_checks(USUAL, due, early) == [set(), {"killed[UPDATE #1]"}]


def test_a_producer_is_paused_again_only_if_it_sends_other_statements():
    other = baseline(puts=("ZADD #1",))
    assert added_checks(USUAL, other, other) == [{"enqueued[put paused at ZADD #1]"}, set()]


@pytest.mark.parametrize(("delay_s", "expected"), [(60, set()), (61, {"together[long delay]"})])
def test_workers_wait_for_a_delay_only_if_it_exceeds_the_lease(delay_s, expected):
    assert added_checks(USUAL, baseline(lead_s=2), delay_s=delay_s) == [expected]
