"""Provides the sandbox for the commands that call the user's code themselves, without a runner."""

import atexit
import contextlib
import os
import signal
import sys
from collections.abc import Callable, Iterable
from functools import partial
from multiprocessing.connection import Connection
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.base.host.orphans import end_with_parent
from fencepost.gate.engine.fork import Fork
from fencepost.gate.report.messages import print_notice
from fencepost.gate.runner.client import CLEANUP_TIMEOUT_S, POLL_INTERVAL_S
from fencepost.sandbox.permit import Permit
from fencepost.sandbox.policy import Policy
from fencepost.storage import guard
from fencepost.storage.sandbox_host import SandboxHost, hints_at_sandbox


def call_in_sandbox[ResultT](function: Callable[[], ResultT], policy: Policy, locations: Iterable[str] = ()) -> ResultT:
    """Call a function in a fork, since no process can leave the sandbox. Its result must not be None.

    Print the warnings of the run, and raise ``ConfigError`` if anything is refused. See ``SandboxHost`` for the rest.
    """
    sys.stdout.flush()
    with contextlib.closing(SandboxHost(Permit(policy=policy), locations)) as host:
        try:
            with Fork(partial(_call, function, host.environment)) as fork:
                result: ResultT | None = _wait_for_result(fork, host)
        except ConfigError as error:
            host.inbox.received += hints_at_sandbox(str(error))
            raise
        finally:
            host.inbox.receive()
            for notice in host.inbox.received:
                if notice.is_for_user:
                    print_notice(notice)
            if host.refusal:
                raise host.refusal
    if result is None:
        raise ConfigError("the code under test has exited the process")
    return result


def _call(function: Callable[[], object], environment: dict[str, str], pipe: Connection) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent gets Ctrl-C too, and then sends SIGTERM
    atexit._clear()  # noqa: SLF001 - a fork ends without its exit handlers, so handle them as `multiprocessing` does
    os.environ.update(environment)
    guard.install_permanently()
    end_with_parent(signal.SIGTERM)
    try:
        result = function()
    finally:
        atexit._run_exitfuncs()  # noqa: SLF001 - as above
        sys.stdout.flush()
    pipe.send(result)


def _wait_for_result(fork: Fork, host: SandboxHost) -> Any:
    is_done = False
    try:
        while not is_done and not host.refusal:
            is_done = fork.pipe.poll(POLL_INTERVAL_S)
            host.receive()
        return fork.receive() if is_done else None
    finally:
        if not is_done:
            os.kill(fork.pid, signal.SIGTERM)
            fork.pipe.poll(CLEANUP_TIMEOUT_S)  # it drops its databases, and stops its servers
