"""Runs the original of a regression test, and records its requests."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import pytest

from fencepost.base.pytest_private import run_test
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.results import Results
from fencepost.web.recording.candidates import Candidate
from fencepost.web.recording.invariants import invariants_for
from fencepost.web.recording.recorder import Recorder
from fencepost.web.regression.originals import own_node_id

MAX_ALIKE = 3
"""After a fix such as an upsert, the request of the finding may have the same statements as an earlier one."""


@dataclass(frozen=True, kw_only=True)
class OriginalRun:
    """What the test that makes the requests has done."""

    test: str
    candidates: Sequence[Candidate]
    results: Results
    failure: str | None
    skip_reason: str | None

    def candidate(self, endpoint: str, code: str | None, ordinal: int) -> Candidate:
        """Raise ``NotExamined`` if the test has made no such request, or if it cannot be replayed."""
        for candidate in self.candidates:
            recording = candidate.recording
            if (recording.endpoint, recording.ordinal) != (endpoint, ordinal):
                continue
            if code not in (None, recording.code):
                raise NotExamined(f"responds {recording.code} in {self.test}, not {code}")
            return candidate
        if self.failure:
            raise NotExamined(f"cannot be replayed, because {self.test} fails:\n\n{self.failure}")
        if self.results.failures:
            raise NotExamined(f"cannot be replayed: {self.results.failures[0]}")
        if obstacles := self.results.endpoint(endpoint).obstacles:
            raise obstacles[0]
        made = [f"{each.recording.endpoint} (ordinal={each.recording.ordinal})" for each in self.candidates]
        raise NotExamined(
            f"(ordinal={ordinal}) is not among the writing requests of {self.test}: {', '.join(made) or 'none'}"
        )


@contextlib.contextmanager
def running(original: pytest.Item, nextitem: pytest.Item) -> Iterator[OriginalRun]:
    """Run the original, and keep the checkpoints of its requests within the context."""
    recorder = Recorder(functions=original.config.getini("fencepost_functions"), max_alike=MAX_ALIKE)
    recorder.test = own_node_id(original)
    recorder.invariants = invariants_for(original)
    candidates = []
    try:
        with recorder.installed():
            reports = run_test(original, log=False, nextitem=nextitem)
        candidates = recorder.take_candidates()
        yield OriginalRun(
            test=recorder.test,
            candidates=candidates,
            results=recorder.results,
            failure=next((report.longreprtext for report in reports if report.failed), None),
            skip_reason=next(
                (each.longrepr[2].removeprefix("Skipped: ") for each in reports if isinstance(each.longrepr, tuple)),
                None,
            ),
        )
    finally:
        for candidate in [*candidates, *recorder.take_candidates()]:
            candidate.close()
