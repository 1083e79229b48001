"""Functions with one race each, which a view, a race test and a check file can all call."""

from sqlalchemy import func, select
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column


class Base(DeclarativeBase):
    pass


class Wallet(Base):
    __tablename__ = "wallet"
    id: Mapped[int] = mapped_column(primary_key=True)
    balance: Mapped[int]


class Ticket(Base):
    __tablename__ = "ticket"
    id: Mapped[int] = mapped_column(primary_key=True)
    is_used: Mapped[bool]


class Booking(Base):
    __tablename__ = "booking"
    id: Mapped[int] = mapped_column(primary_key=True)
    seat: Mapped[str]


class Member(Base):
    __tablename__ = "member"
    name: Mapped[str] = mapped_column(primary_key=True)


def seed(engine):
    Base.metadata.create_all(engine)
    with Session(engine) as session, session.begin():
        session.add_all([Wallet(id=1, balance=10), Ticket(id=1, is_used=False)])


def call(function, engine, **arguments):
    with Session(engine) as session, session.begin():
        return function(session, **arguments)


def state(session):
    counts = [session.scalar(select(func.count()).select_from(table)) for table in (Booking, Member)]
    return session.get(Wallet, 1).balance, session.get(Ticket, 1).is_used, counts


def deposit(session):
    session.get(Wallet, 1).balance += 5
    return True


def admit(session):
    ticket = session.get(Ticket, 1)
    if ticket.is_used:
        return False
    ticket.is_used = True
    return True


def spend(session):
    wallet = session.get(Wallet, 1)
    if wallet.balance < 10:
        return False
    wallet.balance -= 10
    return True


def overdraw(session):
    wallet = session.get(Wallet, 1)
    if wallet.balance < 10:
        return False
    wallet.balance = Wallet.balance - 10
    return True


def redeem(session):
    ticket = session.get(Ticket, 1)
    if not ticket.is_used:
        ticket.is_used = True
        session.get(Wallet, 1).balance = Wallet.balance + 50
    return True


def book(session, seat="1A"):
    if session.scalar(select(Booking).filter_by(seat=seat)):
        return False
    session.add(Booking(seat=seat))
    return True


def register(session):
    if session.get(Member, "ann"):
        return False
    session.add(Member(name="ann"))
    return True


RACY = [deposit, admit, spend, overdraw, redeem, book, register]
