from sqlalchemy import create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

import fencepost

STORAGE = "postgresql"


class Base(DeclarativeBase):
    pass


class Wallet(Base):
    __tablename__ = "wallet"
    id: Mapped[int] = mapped_column(primary_key=True)
    balance: Mapped[int] = mapped_column(default=0)


@fencepost.setup
def seed(url):
    with Session(open(url)) as session, session.begin():
        Base.metadata.create_all(session.connection())
        session.add(Wallet(id=1))


def open(url):
    return create_engine(url)


def close(engine):
    engine.dispose()


def balance(engine):
    with Session(engine) as session:
        return session.get(Wallet, 1).balance


def deposit(engine):
    with Session(engine) as session, session.begin():
        wallet = session.get(Wallet, 1)
        wallet.balance += 10
