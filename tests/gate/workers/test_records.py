"""How the processes of a run record its history."""

import pytest

from fencepost.deployment.protocol import Board, WorkerFailpointKind
from fencepost.gate.workers.records import MAX_STATEMENTS_BETWEEN_JOBS, Exited, HistoryFile, Started, StepRecorder


def test_a_record_that_is_still_being_written_is_ignored(tmp_path):
    history = HistoryFile(tmp_path)
    history.append(Started(1, 0))
    history.append(Exited(1, 0))
    (file,) = tmp_path.iterdir()
    file.write_bytes(file.read_bytes()[:-5])
    assert history.read() == [Started(1, 0)]


@pytest.mark.slow
def test_all_statements_before_the_fault_are_recorded(tmp_path):
    history = HistoryFile(tmp_path)
    recorder = StepRecorder(history, Board(reports_statements=True), worker=1)
    for _ in range(2 * MAX_STATEMENTS_BETWEEN_JOBS):
        recorder.record(WorkerFailpointKind.STATEMENT, "SELECT 1")
    assert len(history.read()) == 2 * MAX_STATEMENTS_BETWEEN_JOBS


@pytest.mark.slow
def test_endless_polling_leaves_a_marked_gap(tmp_path):
    history = HistoryFile(tmp_path)
    recorder = StepRecorder(history, Board(), worker=1)
    for _ in range(2 * MAX_STATEMENTS_BETWEEN_JOBS):
        recorder.record(WorkerFailpointKind.STATEMENT, "SELECT\n  1")
    recorder.record(WorkerFailpointKind.JOB_START, "a")
    recorder.record(WorkerFailpointKind.STATEMENT, "COMMIT")

    *polls, start, commit = history.read()
    assert [poll.subject for poll in polls] == ["SELECT 1"] * MAX_STATEMENTS_BETWEEN_JOBS
    assert (start.follows_gap, commit.follows_gap) == (True, False)
