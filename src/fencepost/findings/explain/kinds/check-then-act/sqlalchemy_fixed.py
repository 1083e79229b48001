from sqlalchemy import create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

import fencepost

STORAGE = "postgresql"


class Base(DeclarativeBase):
    pass


class Ticket(Base):
    __tablename__ = "ticket"
    id: Mapped[int] = mapped_column(primary_key=True)
    is_used: Mapped[bool] = mapped_column(default=False)


@fencepost.setup
def seed(url):
    with Session(open(url)) as session, session.begin():
        Base.metadata.create_all(session.connection())
        session.add(Ticket(id=1))


def open(url):
    return create_engine(url)


def close(engine):
    engine.dispose()


def is_used(engine):
    with Session(engine) as session:
        return session.get(Ticket, 1).is_used


def admit(engine):
    with Session(engine) as session, session.begin():
        ticket = session.get(Ticket, 1, with_for_update=True)
        if ticket.is_used:
            return False
        ticket.is_used = True
        return True
