"""A job that outlasts its lease runs twice, unless a heartbeat or a time limit prevents that."""

import pytest

from tests.corpus import source_of
from tests.gate.workers.check_files import runner_for

pytestmark = pytest.mark.slow


def test_a_file_can_accept_that_a_slow_job_runs_again(tmp_path):
    source = source_of("workers/slow_job_no_heartbeat") + "PROMISE = {'slow': 'at least once'}"
    with runner_for(tmp_path, source) as runner:
        assert "slow" not in {check.technique for check in runner.checks}
