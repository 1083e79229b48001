"""``QueueGuarantees`` on queues with a cancel, delays, equal jobs, offered values, and further calls with a ticket."""

import json
import re

import pytest

from fencepost.gate.runner import Runner
from tests.corpus.libraries import featured
from tests.gate.queues.support import DELAYS, QUICK, check_file, python

pytestmark = pytest.mark.slow

LIMITS_AND_PRIORITIES = """
def open(path, limit=(0, 1)): return LimitCountsDeadJobs(path, limit)
def put(queue, job, *, priority=(0, 9)): queue.put(job, priority=priority)
"""


def test_a_delay_that_lasts_much_too_long_contradicts_the_file(tmp_path):
    with Runner(check_file(tmp_path, featured.DelaysByMinutes, extra=DELAYS), QUICK) as runner:
        assert runner.guarantees.broken == []
        (text,) = runner.guarantees.contradicted.values()
    assert text == "with delay_s=300, a job is handed out only after about 32768 s"


def test_a_finding_names_its_value_and_the_table_lists_all(tmp_path):
    cls = featured.LimitCountsDeadJobs
    path = check_file(tmp_path, cls, extra=LIMITS_AND_PRIORITIES)
    run = python("-m", "fencepost", "gate", path.name, "-k", "guarantees", "--effort=0.01", directory=tmp_path)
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


def test_a_value_that_fails_at_once_is_a_finding_and_no_mistake_in_the_file(tmp_path):
    extra = "def put(queue, job, name=(None, 'other')): queue.put(name or job)"
    with Runner(check_file(tmp_path, featured.Featured, extra=extra), QUICK) as runner:
        assert "only-what-was-put" in runner.guarantees.broken
