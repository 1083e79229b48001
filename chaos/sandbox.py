"""Keeps the code under test from real files and servers, with the sandbox of `fencepost gate`.

``docs/safety.md`` has the rule. A command enters the sandbox once, before it imports that code, and its forks inherit
it. The kernel's layer cannot be left again. But it spares the threads that exist already, so the harness keeps one
for its own work beyond the run, such as saving a regression test; see ``outside``.
"""

import os
import signal
import tempfile
import warnings
from argparse import Namespace
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

from chaos.terminal import escaped, masking_output
from fencepost.base.errors import ConfigError
from fencepost.base.host import changed_environment
from fencepost.base.notices import first_refusal
from fencepost.base.patching.attributes import patched
from fencepost.base.project import find_pyproject
from fencepost.sandbox import entry
from fencepost.sandbox.configuration import with_project
from fencepost.sandbox.databases import authorizing_new_connections
from fencepost.sandbox.permit import Permit
from fencepost.sandbox.policy import Policy, Resource
from fencepost.storage.sandbox_host import SandboxHost, hints_at_sandbox

_HELP = {
    Resource.HOST: ("HOST[:PORT]", "connect to this host"),
    Resource.PATH: ("PATH", "change this file, or anything in this directory"),
    Resource.PROGRAM: ("NAME", "use this program or library in C, even if the kernel cannot confine it"),
}

# It takes no signal, or one would reach the process although the main thread has deferred it.
_outside = ThreadPoolExecutor(1, "outside", signal.pthread_sigmask, (signal.SIG_BLOCK, signal.valid_signals()))


def add_exceptions(add: Callable[..., object]) -> None:
    """Declare ``--allow-host`` and its relatives. ``add`` works like ``add_argument``."""
    for resource, (metavar, action) in _HELP.items():
        help_text = f"allow the code under test to {action}; may be repeated"
        add(resource.option, action="append", default=[], metavar=metavar, help=help_text)


def exceptions_in(options: Namespace) -> Policy:
    """Return what the command line allows. Raise ``ConfigError`` if a value is not valid."""
    return Policy.of(*(getattr(options, f"allow_{resource}", ()) for resource in Resource))


@contextmanager
def sandboxed(policy: Policy, directories: Iterable[Path] = (), *, with_kernel: bool = True) -> Iterator[SandboxHost]:
    """Run the block in a sandbox with these directories. It adds the exceptions of the project and the environment.

    A process that goes on to other work must do without the kernel's layer.
    """
    permit = Permit(policy=with_project(policy, find_pyproject()), has_check_file=False)
    host = outside(partial(SandboxHost, permit, map(str, directories)))
    with ExitStack() as stack:
        stack.callback(outside, host.close)
        stack.callback(outside, host.receive)
        stack.enter_context(changed_environment({**host.environment, "PYTHONPATH": os.environ.get("PYTHONPATH")}))
        stack.enter_context(patched(tempfile, "tempdir", None))
        sandbox = entry.join(with_kernel=with_kernel)
        sandbox.trusted_packages |= {"chaos", "stateful_tests"}  # or each SIGKILL would need a list of all processes
        outside(sandbox.exempt_this_thread)
        stack.enter_context(authorizing_new_connections(sandbox))
        stack.enter_context(entry.watching_process(sandbox))
        yield host


@contextmanager
def command_in_sandbox(options: Namespace, directories: Iterable[Path] = ()) -> Iterator[None]:
    """In the end, print the warnings of the sandbox. A refusal is raised in place of whatever it has caused."""
    # The other thread is idle, and so holds no lock that a child could need.
    warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning)
    with sandboxed(exceptions_in(options), directories) as host, masking_output():
        try:
            yield
        finally:
            for warning in new_warnings(host):
                print(warning)
            raise_if_refused()


def outside[ResultT](function: Callable[[], ResultT]) -> ResultT:
    """Call a function of the harness, never one of the code under test, outside of the sandbox."""
    return _outside.submit(function).result()


def new_warnings(host: SandboxHost, failure: str = "") -> list[str]:
    """Return those of the sandbox, and one if the kernel may have caused a failure."""
    notices = [*outside(host.receive), *hints_at_sandbox(failure)]
    return [escaped(f"warning: {notice.text}") for notice in notices]


def raise_if_refused() -> None:
    """Raise ``ConfigError`` if any process of the run was stopped. The code under test may have caught that error."""
    if refusal := first_refusal():
        raise ConfigError(refusal)
