"""Chooses which requests of a test to examine, and hands them over."""

from collections.abc import Iterator, Sequence
from itertools import combinations

from fencepost.web.channel import Channel
from fencepost.web.jobs import Claim, Job, Task
from fencepost.web.recording.recorder import Candidate


def submit_new(candidates: Sequence[Candidate], service: Channel) -> None:
    """Submit the requests that do something new, and close all checkpoints. Wait while the service is too busy."""
    try:
        tasks = [task for task in _tasks(candidates) if service.ask(_claim(task, candidates))]
        needed = {index: candidates[index] for task in tasks for index in task.requests}
        if needed:
            job = Job({index: candidate.recording for index, candidate in needed.items()}, tasks)
            service.ask(job, [candidate.checkpoint.channel for candidate in needed.values()])
    finally:
        for candidate in candidates:
            candidate.checkpoint.close()


def _claim(task: Task, candidates: Sequence[Candidate]) -> Claim:
    first, *others = task.requests
    return Claim(task.features, None if others else candidates[first].recording.endpoint)


def _tasks(candidates: Sequence[Candidate]) -> Iterator[Task]:
    # A request that does more may make a smaller one redundant.
    for index in sorted(range(len(candidates)), key=lambda index: -len(candidates[index].features)):
        yield Task((index,), candidates[index].features)
    for (first, earlier), (second, later) in combinations(enumerate(candidates), 2):
        endpoints = frozenset({earlier.recording.endpoint, later.recording.endpoint})
        may_overwrite = earlier.updated_tables & later.updated_tables
        if len(endpoints) == 2 and may_overwrite and not (earlier.recording.is_get or later.recording.is_get):
            yield Task((second, first), frozenset({endpoints}))
