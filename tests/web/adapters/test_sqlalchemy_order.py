"""The statements of a flush have the same order in every replay, wherever its objects are in memory."""

import pytest
from sqlalchemy import Column, ForeignKey, Integer, create_engine, event
from sqlalchemy.orm import Session, declarative_base, relationship

from fencepost.web.adapters.orms.sqlalchemy_order import fix_order_of_flushes
from tests.web.replays import in_replay

Base = declarative_base()


class Boat(Base):
    """It has stays, and points at the current one."""

    __tablename__ = "boat"
    id = Column(Integer, primary_key=True)
    stay_id = Column(ForeignKey("stay.id", use_alter=True))
    stay = relationship("Stay", foreign_keys=stay_id)
    stays = relationship("Stay", foreign_keys="Stay.boat_id")


class Stay(Base):
    __tablename__ = "stay"
    id = Column(Integer, primary_key=True)
    boat_id = Column(ForeignKey("boat.id"))


def model(name, **attributes):
    return type(name, (Base,), {"__tablename__": name, "id": Column(Integer, primary_key=True), **attributes})


def job_with_invoices(name):
    invoice = model(f"{name}_invoice", job_id=Column(ForeignKey(f"{name}.id")))
    return model(name, invoices=relationship(invoice))


JOBS = [job_with_invoices(name) for name in ("wash", "paint", "lift", "check")]


def add_with_a_cycle(session):
    session.add_all([Boat(stays=[Stay()]), *(job() for job in JOBS)])


def delete_with_lazy_loads(session):
    jobs = [session.get(job, 1) for job in JOBS]
    for job in jobs:
        session.delete(job)


@pytest.fixture
def session():
    engine = create_engine("sqlite://")
    Base.metadata.create_all(engine)
    with Session(engine) as session:
        session.add_all(job() for job in JOBS)
        session.commit()
        yield session
    engine.dispose()


@pytest.mark.parametrize("change", [add_with_a_cycle, delete_with_lazy_loads])
def test_the_order_does_not_depend_on_addresses(session, change):
    def flush(count):
        fix_order_of_flushes()
        _ballast = [bytes(size) for size in range(0, 400, 8) for _ in range(count)]  # it moves the later objects
        statements = []
        event.listen(session.bind, "before_cursor_execute", lambda *arguments: statements.append(arguments[2]))
        change(session)
        session.flush()
        return tuple(statements)

    orders = {in_replay(lambda _link, count=count: flush(count)).value for count in range(0, 70, 7)}
    assert len(orders) == 1


def test_a_change_from_before_the_replay_is_still_flushed(session):
    boat = Boat()
    session.add(boat)

    def flush(_link):
        fix_order_of_flushes()
        assert boat in session
        session.flush()
        return boat.id

    assert in_replay(flush).value == 1
