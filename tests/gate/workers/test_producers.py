"""A job whose ``put`` returns must run, even if its producer was paused while others went on."""

import pytest

from tests.gate.workers.check_files import MARKING_WORKER, SQLITE_QUEUE, runner_for

pytestmark = pytest.mark.slow


def paused_puts(runner):
    return [check for check in runner.checks if check.part.startswith("put paused")]


def test_a_put_with_a_single_write_adds_no_check(tmp_path):
    with runner_for(tmp_path, SQLITE_QUEUE + MARKING_WORKER) as runner:
        assert paused_puts(runner) == []
