"""A coroutine that a check file drops is an error. One that is dropped elsewhere may be the work of a fault."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.results import Check, Status
from fencepost.gate.runner import Runner
from tests.check_files import RACY, write_check_file

pytestmark = pytest.mark.slow

CLEAR = "async def _clear(con): pass\n"


def test_a_call_without_await_is_refused(tmp_path):
    with pytest.raises(ConfigError, match=r"^mine.py:13: _clear\(\) is never awaited; add 'await' to this call$"):
        Runner(write_check_file(tmp_path, f"{RACY}{CLEAR}async def clear(con): _clear(con)\n"))


def test_a_line_that_only_frees_a_coroutine_is_not_blamed(tmp_path):
    source = f"{RACY}{CLEAR}def clear(con):\n    pending = [_clear(con)]\n    pending.clear()\n"
    with Runner(write_check_file(tmp_path, source)) as runner:
        assert runner.run(Check("answers", "all")).status is Status.PASSED
