"""The guard takes effect within ``installed``, and leaves nothing behind."""

import asyncio
import contextlib
import importlib
import os
import socket
import ssl
import subprocess
import sys
import time
from pathlib import Path

import apsw
import asyncpg.connect_utils
import pg8000.core
import psycopg
import psycopg2
import pytest

from fencepost.base import text
from fencepost.base.errors import ConfigError
from fencepost.base.patching.attributes import patched
from fencepost.base.patching.imports import when_imported
from fencepost.sandbox.permit import Permit
from fencepost.sandbox.policy import Policy
from fencepost.storage.guard import environment
from fencepost.storage.guard.addresses import ServerKind, ServerURL
from fencepost.storage.guard.rules import guard
from fencepost.storage.sandbox_host import SandboxHost
from tests.storage.guard.support import REDIS_DELETE, guarded, listener

pytestmark = pytest.mark.essential

PATCHED_OWNERS = (
    socket,
    socket.socket,
    ssl.SSLSocket,
    asyncio.StreamWriter,
    psycopg,
    psycopg.Connection,
    psycopg.AsyncConnection,
    psycopg2,
    asyncpg.connect_utils,
    pg8000.core.CoreConnection,
)


def process_state():
    attributes = [dict(vars(owner)) for owner in PATCHED_OWNERS]
    return attributes, list(sys.meta_path), list(apsw.connection_hooks), dict(os.environ)


@pytest.fixture
def run_environment():
    with contextlib.closing(SandboxHost(Permit(), [])) as host:
        yield os.environ | host.environment


def send_delete(port):
    with socket.socket() as connection:
        connection.connect(("127.0.0.1", port))
        connection.sendall(REDIS_DELETE)


def test_every_patch_and_variable_is_restored(tmp_path, monkeypatch):
    with listener() as (port, _):
        monkeypatch.setenv("REDIS_URL", f"redis://127.0.0.1:{port}")
        monkeypatch.setenv("PGHOSTADDR", "127.0.0.1")
        before = process_state()
        with guarded():
            guard.use(ServerURL.parse(f"postgresql://me@127.0.0.1:{port}/jobs"), owns_server=True)
            environment.hide_other_servers([ServerKind.POSTGRES], tmp_path / "scratch.db", guard.policy)
            assert "PGHOSTADDR" not in os.environ
            assert ".fencepost.invalid" in os.environ["REDIS_URL"]
        assert process_state() == before


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("mysql+pymysql://me:pw@127.0.0.1:1/shop", "mysql+pymysql://me@database-url.fencepost.invalid:1/shop"),
        ("mssql+pyodbc://me:pw@127.0.0.1:1/shop?driver=x", "mssql+pyodbc://database-url.fencepost.invalid/shop"),
        ("mongodb://127.0.0.1:1,127.0.0.1:3", "mongodb://database-url.fencepost.invalid"),
        ("postgresql://me:p/w@[::1]:1/shop", "postgresql://database-url.fencepost.invalid/shop"),
        ("sqlite+aiosqlite:///real.db", "sqlite+aiosqlite:///scratch.db"),
        ("sqlite:///:memory:", "sqlite:///:memory:"),
        ("memory://", "memory://"),
        ("postgresql://127.0.0.1:2/allowed", "postgresql://127.0.0.1:2/allowed"),
        ("oracle://me:pw@127.0.0.1:2/allowed", "oracle://me:pw@127.0.0.1:2/allowed"),
    ],
)
def test_a_url_in_the_environment_is_disabled_unless_it_is_allowed_or_in_memory(before, after, monkeypatch):
    monkeypatch.setenv("DATABASE_URL", before)
    with environment.restored():
        for _ in range(2):  # as before and after the import
            environment.hide_other_servers([], Path("scratch.db"), Policy.of("127.0.0.1:2"))
            assert os.environ["DATABASE_URL"] == after


def test_the_passwords_in_the_environment_are_masked_outside_of_urls(monkeypatch):
    monkeypatch.setattr(text, "_secrets", {})
    monkeypatch.setenv("DATABASE_URL", "postgresql://me:first%21@host/shop")
    monkeypatch.setenv("REDIS_URL", "redis://:second!@host")
    monkeypatch.setenv("PGPASSWORD", "third!")
    environment.add_secrets()
    assert text.redact("first! second! third! fourth!") == "*** *** *** fourth!"


def test_connections_are_refused_only_within_the_context():
    with listener() as (port, received):
        with guarded(), pytest.raises(ConfigError, match="stops code that connects to"):
            send_delete(port)
        send_delete(port)
        while not received:  # the listener drops connections that it has not accepted when it stops
            time.sleep(0.001)
    assert received == [REDIS_DELETE]


def test_a_later_installation_does_not_inherit_the_storage():
    with listener() as (port, _):
        with guarded():
            guard.use(ServerURL.parse(f"redis://127.0.0.1:{port}"), owns_server=True)
            guard.begin_import()
            send_delete(port)
        assert not guard.has_storage
        with guarded(), pytest.raises(ConfigError, match="stops code that connects to"):
            send_delete(port)


@pytest.mark.slow
def test_a_permanent_installation_outlasts_garbage_collection_and_atexit_handlers(run_environment):
    program = """
import atexit, gc, socket
from fencepost.storage.guard import install_permanently

install_permanently()
gc.collect()
atexit.register(lambda: socket.create_connection(("127.0.0.1", {port})).sendall({packet!r}))
"""
    with listener() as (port, received):
        command = [sys.executable, "-c", program.format(port=port, packet=REDIS_DELETE)]
        process = subprocess.run(command, capture_output=True, text=True, check=False, env=run_environment)  # noqa: S603
    assert "the sandbox stops code that connects to" in process.stderr
    assert received == []


def test_an_audit_event_during_interpreter_shutdown_is_ignored(run_environment):
    # Python clears the globals of the modules that are still alive, last imported first.
    program = """
import sys, types
from fencepost.storage.guard import install_permanently

class Late:
    def __del__(self, audit=sys.audit):
        audit("test.late")

sys.modules["earlier"] = types.ModuleType("earlier")
sys.modules["earlier"].late = Late()
install_permanently()
sys.keep_alive = list(sys.modules.values())
"""
    command = [sys.executable, "-c", program]
    process = subprocess.run(command, capture_output=True, text=True, check=False, env=run_environment)  # noqa: S603
    assert (process.returncode, process.stderr) == (0, "")


@pytest.fixture
def module_name(tmp_path, monkeypatch):
    """The name of a module that is not imported yet, and whose ``VALUE`` is "original"."""
    (tmp_path / "late_driver.py").write_text("VALUE = 'original'")
    monkeypatch.syspath_prepend(tmp_path)
    yield "late_driver"
    sys.modules.pop("late_driver", None)


def patch_value(module):
    return patched(module, "VALUE", "patched")


@pytest.mark.parametrize("is_imported_first", [True, False])
def test_a_module_is_patched_until_the_context_ends(is_imported_first, module_name):
    if is_imported_first:
        importlib.import_module(module_name)
    with when_imported(module_name, patch_value):
        module = importlib.import_module(module_name)
        assert module.VALUE == "patched"
    assert module.VALUE == "original"


def test_a_module_that_is_imported_after_the_context_is_not_patched(module_name):
    with when_imported(module_name, patch_value):
        assert module_name not in sys.modules
    assert importlib.import_module(module_name).VALUE == "original"
