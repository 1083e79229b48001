"""What keeps a driver from reaching the copy: the way in which it finds libpq, and the test's patches of ``socket``."""

import socket
from unittest import mock

import pytest

from fencepost.web.replay.sandbox import exempt_from_patches
from tests.web.conftest import Project
from tests.web.replays import in_replay

# Without its binary package, psycopg runs ldconfig when it is imported. This does the like wherever the tests run.
PLAIN_PSYCOPG = """
import subprocess
import sys

class Finder:
    def find_spec(self, name, *_):
        if name == "asyncpg":
            raise ModuleNotFoundError(name)
        if name == "psycopg":
            subprocess.run(["true"], check=True)

assert "psycopg" not in sys.modules
sys.meta_path.insert(0, Finder())
"""

ASYNC_WALLET = """
import asyncio
import httpx
from sqlalchemy import NullPool, text
from sqlalchemy.ext.asyncio import create_async_engine
from starlette.applications import Starlette
from starlette.responses import Response
from starlette.routing import Route

engine = create_async_engine("sqlite+aiosqlite:///app.db", poolclass=NullPool)

async def deposit(request):
    async with engine.begin() as db:
        balance = await db.scalar(text("SELECT balance FROM wallet"))
        await db.execute(text("UPDATE wallet SET balance = :new"), {"new": balance + 5})
    return Response()

async def main():
    async with engine.begin() as db:
        await db.execute(text("CREATE TABLE wallet (id INTEGER PRIMARY KEY, balance INTEGER)"))
        await db.execute(text("INSERT INTO wallet VALUES (1, 0)"))
    app = Starlette(routes=[Route("/deposit", deposit, methods=["POST"])])
    await httpx.AsyncClient(transport=httpx.ASGITransport(app)).post("http://app/deposit")

def test_deposit():
    asyncio.run(main())
"""

NO_CONNECTIONS = """
import socket

def refuse(*_):
    raise RuntimeError("no connections in tests")

socket.socket.connect = refuse
"""


def refuse(*_, **__):
    raise RuntimeError


class GuardedSocket(socket.socket):
    __new__ = refuse


@pytest.mark.parametrize(
    ("target", "replacement"),
    [("socket.socket.connect", refuse), ("socket.socket", refuse), ("socket.socket", GuardedSocket)],
)
def test_only_the_copy_is_exempt_from_the_patches_of_a_test(tmp_path, monkeypatch, listener, target, replacement):
    def connect(_link):
        mock.patch(target, replacement).start()
        exempt_from_patches("copy")
        socket.socketpair()
        socket.socket(family=socket.AF_UNIX).connect("copy")
        with pytest.raises(RuntimeError):
            socket.socket().connect(listener.getsockname())

    monkeypatch.chdir(tmp_path)  # the path of a socket must be short
    with socket.create_server("copy", family=socket.AF_UNIX):
        in_replay(connect)


@pytest.mark.slow
def test_django_may_import_a_driver_that_starts_a_program(project):
    club = project("django_migrations")
    (club.directory / "conftest.py").write_text(PLAIN_PSYCOPG)
    outcome = club.run("-k", "join")
    assert (outcome.examined, outcome.report["caveats"], outcome.exit_status) == ({"POST /join"}, [], 0)


@pytest.mark.slow
@pytest.mark.parametrize("conftest", [PLAIN_PSYCOPG, NO_CONNECTIONS], ids=["plain psycopg", "no connections"])
def test_an_asynchronous_engine_reaches_the_copy(tmp_path, conftest):
    (tmp_path / "conftest.py").write_text(conftest)
    (tmp_path / "test_wallet.py").write_text(ASYNC_WALLET)
    assert Project(tmp_path).run().symptoms() == {"POST /deposit": {"lost-update"}}
