from sqlalchemy import create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

import fencepost

STORAGE = "postgresql"


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "account"
    id: Mapped[int] = mapped_column(primary_key=True)
    checking: Mapped[int] = mapped_column(default=100)
    savings: Mapped[int] = mapped_column(default=0)


@fencepost.setup
def seed(url):
    with Session(open(url)) as session, session.begin():
        Base.metadata.create_all(session.connection())
        session.add(Account(id=1))


def open(url):
    return create_engine(url)


def close(engine):
    engine.dispose()


def balances(engine):
    with Session(engine) as session:
        account = session.get(Account, 1)
        return account.checking, account.savings


def transfer(engine):
    with Session(engine) as session:
        account = session.get(Account, 1)
        account.checking = Account.checking - 10
        session.commit()
        account.savings = Account.savings + 10
        session.commit()
