from fastapi import APIRouter, Depends, HTTPException
from sqlalchemy import update
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

router = APIRouter()


class Base(DeclarativeBase):
    pass


class Boat(Base):
    __tablename__ = "boats"
    id: Mapped[int] = mapped_column(primary_key=True)
    trips: Mapped[int] = mapped_column(default=0)
    fuel: Mapped[int] = mapped_column(default=50)
    coins: Mapped[int] = mapped_column(default=0)
    seats: Mapped[int] = mapped_column(default=30)
    repairs: Mapped[int] = mapped_column(default=0)


def count_trip(session, boat):
    session.get(Boat, boat.id, with_for_update=True)
    boat.trips += 1
    session.flush()


def refuel(session, boat):
    with session.begin():
        session.refresh(boat, with_for_update=True)
        boat.fuel += 10


def count_repair(session, detached):
    session.add(detached)
    detached.repairs += 1
    session.commit()


async def take_fare(session, boat):
    boat.coins += 2
    await session.flush()


def burn_fuel(session):
    session.get(Boat, 1).fuel -= 1


def give_tip(boat):
    boat.coins += 1


@router.post("/seats", status_code=201)
async def book(session=Depends(object)):  # noqa: B008 - as FastAPI is used
    if (await session.get(Boat, 1)).seats < 1:
        raise HTTPException(409)
    await session.execute(update(Boat).values(seats=Boat.seats - 1))
    await session.commit()
