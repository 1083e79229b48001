"""Each technique finds nothing in a correct target, and the corpus has a version of it with a bug for each."""

import pytest

from fencepost.gate.runner import Runner
from tests.corpus import CORPUS
from tests.corpus.headers import header_of
from tests.gate.techniques.support import INBOX_FILE, needs_strace

pytestmark = [pytest.mark.slow, needs_strace]


def test_each_technique_passes_the_inbox_and_has_a_planted_bug():
    with Runner(INBOX_FILE) as runner:
        results = {check: runner.run(check) for check in runner.checks}
    assert {check.name: result.message for check, result in results.items() if result.status.is_problem} == {}

    tables = [table for file in CORPUS.glob("calls/inbox_*.py") for table in header_of(file).expectations.items()]
    with_a_bug = {name.partition("[")[0] for name, expected in tables if expected.kind}
    assert {check.technique for check in results} == {*with_a_bug, "clock"}  # the inbox reads no clock
    assert {check.technique for check, result in results.items() if result.stats.tried_anything} >= with_a_bug
