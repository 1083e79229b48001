"""Fixtures for the tests of the sandbox."""

import contextlib
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from fencepost.base.host import changed_environment
from fencepost.base.notices import Inbox, Topic
from fencepost.base.patching.attributes import patched
from fencepost.sandbox.entry import watching_process
from fencepost.sandbox.permit import Permit
from tests.sandbox.support import create_real_files, sandbox_in_this_process, silent_server, state_of


@pytest.fixture
def real(tmp_path: Path, default_sandbox: None) -> Iterator[Path]:  # noqa: ARG001 - for its effect
    """A directory that must stay as it is."""
    directory = create_real_files(tmp_path / "real")
    before = state_of(directory)
    yield directory
    assert state_of(directory) == before


@pytest.fixture
def server() -> Iterator[object]:
    """The address of a server that nothing may reach."""
    with silent_server(("127.0.0.1", 0)) as address:
        yield address


@pytest.fixture
def own(tmp_path, monkeypatch):
    (tmp_path / "own").mkdir()
    monkeypatch.chdir(tmp_path / "own")
    return tmp_path / "own"


@pytest.fixture
def refusals(own):
    """A function that returns what this process has reported as refused."""
    with contextlib.closing(Inbox(str(own))) as inbox, changed_environment(inbox.environment):
        yield lambda: [notice.text for notice in inbox.receive() if notice.topic is Topic.REFUSED]


@pytest.fixture
def sandboxed(own):
    @contextlib.contextmanager
    def sandboxed(*, root_pid=None, **options):
        permit = Permit(directory=str(own), **options)
        sandbox = sandbox_in_this_process(permit, *[root_pid] if root_pid else [])
        with patched(tempfile, "tempdir", str(own)), watching_process(sandbox):
            yield

    return sandboxed
