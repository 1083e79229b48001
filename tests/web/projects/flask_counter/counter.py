"""One endpoint, which loses an update."""

import flask
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, sessionmaker

Session = sessionmaker()
app = flask.Flask(__name__)


class Base(DeclarativeBase):
    pass


class Counter(Base):
    __tablename__ = "counter"
    id: Mapped[int] = mapped_column(primary_key=True)
    value: Mapped[int]


@app.post("/count")
def count() -> str:
    with Session.begin() as session:
        session.get_one(Counter, 1).value += 1
    return "counted"
