"""``interleave`` finds a lock file that is deleted while another process is about to lock it."""

import pytest

from fencepost.gate.runner import Check, Status
from tests.gate.techniques.support import assert_passed, check_source, replace_once

pytestmark = pytest.mark.slow

BUMP = Check("interleave", "bump", seed=1, effort=0.3)
COUNTER = """
import fcntl, os, pathlib

def open(path): return pathlib.Path(path)

def _lock(path):
    while True:
        descriptor = os.open(path, os.O_CREAT | os.O_WRONLY)
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        if os.fstat(descriptor).st_nlink:
            return descriptor
        os.close(descriptor)

def bump(file):
    descriptor = _lock(file.with_name("lock"))
    try:
        count = len(file.read_text()) if file.exists() else 0
        file.write_text("x" * (count + 1))
        return count
    finally:
        file.with_name("lock").unlink(missing_ok=True)
        os.close(descriptor)
"""


def test_a_waiter_that_locks_the_deleted_file_is_found(tmp_path):
    source = replace_once(COUNTER, "os.fstat(descriptor).st_nlink", "True")
    result = check_source(tmp_path, source, BUMP)
    assert result.status is Status.FAILED
    assert "bump() deletes its lock file, so two concurrent calls can both hold the lock" in result.message
    assert ".unlink(" in source.splitlines()[result.finding.diagnostic.location.line - 1]


def test_a_waiter_that_checks_its_file_after_locking_passes(tmp_path):
    assert_passed(check_source(tmp_path, COUNTER, BUMP))
