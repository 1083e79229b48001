"""strace counts in each thread, so a fault that is meant for a helper thread must not hit Fencepost's own thread."""

import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from fencepost.gate.building_blocks.strace import wait_for_detach, wait_for_strace
from fencepost.gate.engine.fork import Fork
from fencepost.gate.techniques.syscalls.injections import Injection, InjectionKind, injecting
from tests.gate.techniques.support import needs_strace

pytestmark = needs_strace


@pytest.mark.slow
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
