"""strace counts in each thread, so a fault that is meant for a helper thread must not hit Fencepost's own thread."""

import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from fencepost.gate.building_blocks.strace import wait_for_detach, wait_for_strace
from fencepost.gate.engine.fork import Fork
from fencepost.gate.runner import Check, Status
from fencepost.gate.techniques.syscalls.injections import Injection, InjectionKind, injecting
from tests.gate.techniques.support import assert_passed, check_source, needs_strace, replace_once

pytestmark = needs_strace

NOTE = """
import os, tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

def open(path):
    Path(path).mkdir(exist_ok=True)
    return Path(path)

def _in_a_thread(function, *arguments):
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(function, *arguments).result()

def _store(directory, text):
    descriptor, draft = tempfile.mkstemp(dir=directory)
    try:
        os.write(descriptor, text.encode())
    finally:
        os.close(descriptor)
    os.replace(draft, directory / "note")

def _load(directory):
    try:
        return (directory / "note").read_text()
    except FileNotFoundError:
        return None

def write(directory, text=("a", "b")): _in_a_thread(_store, directory, text)
def read(directory): return _in_a_thread(_load, directory)
"""
UNREADABLE_AFTER_TWO_ERRORS = """
def retry(directory):
    for _ in range(2):
        try:
            return _store(directory, "a")
        except OSError as error:
            if error.errno != 28:  # only a write fails with ENOSPC
                raise
    return (1 / 0 for _ in range(1))
"""


@pytest.mark.integration
@pytest.mark.parametrize("default_timeout", [None, 0.001])
@pytest.mark.parametrize("kind", [InjectionKind.FAIL_ONCE, InjectionKind.FAIL_FROM_THEN_ON])
def test_the_first_read_that_fails_is_that_of_the_code_under_test(tmp_path, kind, default_timeout):
    file = tmp_path / "note"
    file.write_text("a")

    def read_in_a_thread(pipe):
        socket.setdefaulttimeout(default_timeout)
        with ThreadPoolExecutor(1) as pool:
            wait_for_strace(pipe)
            error = pool.submit(file.read_bytes).exception()
        pipe.send("called")
        wait_for_detach(pipe)
        pipe.send(error.strerror)

    with Fork(read_in_a_thread) as fork:
        with injecting(fork, Injection(kind, "read", 1, file.name), tmp_path / "trace"):
            assert fork.receive() == "called"
        assert fork.receive() == "Input/output error"


@pytest.mark.slow
@pytest.mark.parametrize("operation", ["read", "write"])
def test_a_correct_store_may_use_its_files_in_a_thread(tmp_path, operation):
    assert_passed(check_source(tmp_path, NOTE, Check("syscalls", operation, seed=1)))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("operation", "old", "new", "consequence"),
    [
        ("read", "except FileNotFoundError:", "except OSError:", "returns a wrong result"),
        ("write", "    finally:", "    except OSError:\n        pass\n    finally:", "leaves a partial write"),
    ],
    ids=["read", "write"],
)
def test_an_error_that_a_thread_swallows_is_found(tmp_path, operation, old, new, consequence):
    result = check_source(tmp_path, replace_once(NOTE, old, new), Check("syscalls", operation, seed=1))
    assert result.status is Status.FAILED, result.message
    assert result.message == f"{operation}() {consequence} if a file operation fails"


@pytest.mark.integration
def test_a_mistake_in_the_check_file_is_reported_although_writes_still_fail(tmp_path):
    result = check_source(tmp_path, NOTE + UNREADABLE_AFTER_TWO_ERRORS, Check("syscalls", "retry", seed=1))
    assert result.status is Status.ERROR, result.message
    assert "returns an object that raises ZeroDivisionError" in result.message
