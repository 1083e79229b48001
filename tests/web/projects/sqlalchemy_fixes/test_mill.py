import asyncio
from unittest import mock

import pytest
from mill import Base, Bin, Cart, Debt, Gift, Order, Oven, Sack, Session, Sieve, Wheel, app, heat, pour
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine


@pytest.fixture(autouse=True)
def database(tmp_path):
    engine = create_engine(f"sqlite:///{tmp_path}/mill.db")
    Base.metadata.create_all(engine)
    Session.configure(bind=engine)
    with Session.begin() as session:
        session.add_all([Sack(), Cart(), Order(), Bin(), Wheel(), Oven(), Sieve(), Debt(), Gift()])


@pytest.mark.parametrize("url", ["/weigh", "/load", "/bill", "/sift", "/turn"])
def test_view(url):
    with mock.patch("smtplib.SMTP.sendmail"):
        assert app.test_client().post(url).status_code == 200


@pytest.mark.parametrize("url", ["/hire/ada", "/remind", "/thank"])
def test_view_with_few_rows(url):
    test_view(url)


def test_pour():
    with Session() as session:
        pour(session.get(Bin, 1))


def test_heat(tmp_path):
    async def run():
        engine = create_async_engine(f"sqlite+aiosqlite:///{tmp_path}/mill.db")
        async with AsyncSession(engine) as session:
            await heat(session, await session.get(Oven, 1))
        await engine.dispose()

    asyncio.run(run())
