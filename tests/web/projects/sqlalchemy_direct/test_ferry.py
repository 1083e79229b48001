import asyncio

import ferry
import pytest
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session


@pytest.fixture
def session(tmp_path):
    engine = create_engine(f"sqlite:///{tmp_path}/ferry.db")
    ferry.Base.metadata.create_all(engine)
    with Session(engine, expire_on_commit=False) as session:
        yield session
    engine.dispose()


@pytest.fixture
def boat(session):
    boat = ferry.Boat()
    session.add(boat)
    session.commit()
    return boat


@pytest.mark.parametrize("service", [ferry.count_trip, ferry.refuel])
def test_a_service(session, boat, service):
    service(session, boat)


def test_a_detached_instance(session, boat):
    session.expunge(boat)
    ferry.count_repair(session, boat)


def test_a_function_that_leaves_the_flush_to_its_caller(session, boat):
    ferry.burn_fuel(session)
    session.commit()


@pytest.mark.parametrize("is_route", [False, True])
def test_a_coroutine(tmp_path, boat, is_route):
    async def run():
        engine = create_async_engine(f"sqlite+aiosqlite:///{tmp_path}/ferry.db")
        async with AsyncSession(engine) as session:
            if is_route:
                await ferry.book(session)
            else:
                await ferry.take_fare(session, await session.get(ferry.Boat, boat.id))
                ferry.give_tip(await session.get(ferry.Boat, boat.id))
                await session.commit()
        await engine.dispose()

    asyncio.run(run())
