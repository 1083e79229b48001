"""Each view loses an update, unless its name says otherwise. In production, the dependency commits."""

from typing import Annotated, Any

import httpx
import pytest
from fastapi import APIRouter, BackgroundTasks, Depends, FastAPI
from fastapi.testclient import TestClient
from models import Account
from sqlalchemy import select, update
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session


def get_db():
    raise NotImplementedError


def get_account():
    raise NotImplementedError


Database = Annotated[Any, Depends(get_db)]
router = APIRouter(prefix="/accounts/{number}")


@router.post("/shared-session")
def shared_session(number: int, db: Database):
    db.get(Account, number).balance -= 10
    db.flush()


@router.post("/shared-connection")
def shared_connection(number: int, db: Database):
    db.execute(update(Account).values(balance=db.scalar(select(Account.balance)) - 10))


@router.post("/injected-account")
async def injected_account(db: Database, account: Annotated[Any, Depends(get_account)]):
    account.balance -= 10
    await db.flush()


@router.post("/correct-lock")
async def correct_lock(number: int, db: Database):
    account = await db.scalar(select(Account).with_for_update())
    account.balance -= 10
    await db.flush()


@router.post("/background")
async def background(db: Database, tasks: BackgroundTasks):
    async def withdraw():
        balance = await db.scalar(select(Account.balance))
        await db.execute(update(Account).values(balance=balance - 10))
        await db.commit()

    tasks.add_task(withdraw)


api = FastAPI()
api.include_router(router)
app = FastAPI()
app.mount("/v1", api)


@app.middleware("http")
async def pass_on(request, call_next):
    return await call_next(request)


@pytest.fixture
async def async_session(engine):
    driver = {"sqlite": "aiosqlite", "postgresql": "asyncpg"}[engine.name]
    async_engine = create_async_engine(engine.url.set(drivername=f"{engine.name}+{driver}"))
    async with AsyncSession(async_engine, expire_on_commit=False) as session:
        yield session
    await async_engine.dispose()


def test_a_session_with_a_savepoint(connection):
    with Session(connection, join_transaction_mode="create_savepoint") as session, TestClient(app) as client:
        api.dependency_overrides = {get_db: lambda: session}
        account = session.get(Account, 1)
        assert client.post("/v1/accounts/1/shared-session").status_code == 200
        assert account.balance == 90


def test_a_connection(connection):
    api.dependency_overrides = {get_db: lambda: connection}
    assert TestClient(app).post("/v1/accounts/1/shared-connection").status_code == 200


@pytest.mark.anyio
@pytest.mark.parametrize("view", ["injected-account", "correct-lock", "background"])
async def test_an_async_session(async_session, view):
    account = await async_session.get(Account, 1)
    api.dependency_overrides = {get_db: lambda: async_session, get_account: lambda: account}
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://test") as client:
        assert (await client.post(f"/v1/accounts/1/{view}")).status_code == 200
    assert account.balance == 90
