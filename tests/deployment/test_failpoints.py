"""Which jobs a call of ``did`` names."""

from dataclasses import dataclass

import pytest

from fencepost.deployment import failpoints


@dataclass
class Task:
    job_id: str
    queue: str


@pytest.mark.parametrize(
    ("value", "jobs"),
    [
        (b"a", ["a"]),
        (["a", "b"], ["a", "b"]),
        ({"job": "a", "queue": "b"}, ["a"]),
        (Task("b", "a"), ["b"]),
        ({"to": "b", "a": 1}, ["b"]),
        ({"a": 1}, ["a"]),
        ("ann", []),
    ],
)
def test_jobs_are_found_in_wrappers_collections_and_records(value, jobs):
    assert failpoints.jobs_in((value,)) == jobs


def test_a_record_with_two_candidates_aborts_the_worker(monkeypatch):
    reasons = []
    monkeypatch.setattr(failpoints, "abort_worker", reasons.append)
    failpoints.jobs_in({"to": "a", "cc": "b"})
    assert reasons == ["cannot tell which job {'to': 'a', 'cc': 'b'} names: call did(job) with the job alone"]
