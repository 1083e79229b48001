"""The statements of a flush belong to the lines that have changed the objects."""

from sqlalchemy import Column, ForeignKey, Integer, Table, create_engine, event
from sqlalchemy.orm import Session, declarative_base, relationship

from fencepost.web.adapters.orms.sqlalchemy_changes import ChangeSites
from tests.web.replays import in_replay


def functions_by_table(_link):
    base = declarative_base()
    debts = Table("debt", base.metadata, Column("bill", ForeignKey("bill.id")), Column("who", ForeignKey("person.id")))

    class Person(base):
        __tablename__ = "person"
        id = Column(Integer, primary_key=True)

    class Bill(base):
        __tablename__ = "bill"
        id = Column(Integer, primary_key=True)
        debtors = relationship(Person, secondary=debts)

    engine = create_engine("sqlite://")
    base.metadata.create_all(engine)
    session, other = Session(engine), Session(engine)
    sites = ChangeSites()
    functions = {}

    @event.listens_for(engine, "before_cursor_execute", named=True)
    def note(context, **_):
        if context.isinsert:
            names = [site.function.rpartition(".")[2] for site in sites.stack_for(context)]
            functions[context.compiled.statement.table.name] = next(name for name in names if name != "note")

    def change():
        session.add(Bill(debtors=[Person()]))

    change()
    other.add(Person())
    other.flush()
    session.query(Person).all()
    return functions


def test_neither_an_autoflush_nor_the_flush_of_another_session_hides_a_change():
    assert in_replay(functions_by_table).value == {"bill": "change", "debt": "change", "person": "change"}
