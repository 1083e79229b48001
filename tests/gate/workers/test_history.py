"""What the history of a worker tells about its statements."""

import pytest

from fencepost.deployment.protocol import WorkerFailpointKind
from fencepost.gate.workers.history import _may_write
from fencepost.gate.workers.records import WorkerStep


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ("/* finish */ UPDATE jobs SET state = 1", True),
        ("WITH done AS (DELETE FROM jobs RETURNING id) SELECT id FROM done", True),
        ("MULTI; HGET; HSET; EXEC", True),
        ("os.rename running/a done/a", True),
        ("/* poll */ SELECT * FROM jobs FOR UPDATE", False),
        ("PRAGMA busy_timeout = 100", False),
        ("GET jobs:a", False),
        ("COMMIT", False),
    ],
)
def test_only_a_write_is_blamed_for_an_overwritten_result(statement, expected):
    assert _may_write(WorkerStep(0, 0, WorkerFailpointKind.STATEMENT, statement, ())) is expected
