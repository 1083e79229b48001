"""A box office behind Flask and FastAPI, whose views learn of their user in different ways."""

import uuid
from typing import Annotated

import fastapi
import flask
from sqlalchemy import ForeignKey, UniqueConstraint, func, select, update
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, sessionmaker

Session = sessionmaker(expire_on_commit=False)


class Base(DeclarativeBase):
    pass


class User(Base):
    __tablename__ = "users"
    id: Mapped[uuid.UUID] = mapped_column(primary_key=True, default=uuid.uuid4)
    email: Mapped[str]


class Show(Base):
    __tablename__ = "shows"
    id: Mapped[int] = mapped_column(primary_key=True)
    sold: Mapped[int] = mapped_column(default=0)
    capacity: Mapped[int]
    host_id: Mapped[uuid.UUID | None] = mapped_column(ForeignKey("users.id"))


class Ticket(Base):
    __tablename__ = "tickets"
    __table_args__ = (UniqueConstraint("show_id", "user_id"),)
    id: Mapped[int] = mapped_column(primary_key=True)
    show_id: Mapped[int] = mapped_column(ForeignKey("shows.id"))
    user_id: Mapped[uuid.UUID] = mapped_column(ForeignKey("users.id"))
    quantity: Mapped[int] = mapped_column(default=1)


flask_app = flask.Flask(__name__)
flask_app.secret_key = "demo"
fastapi_app = fastapi.FastAPI()


def issue(session, ticket):
    session.add(ticket)
    try:
        session.commit()
    except IntegrityError:
        return 409
    return 200


@flask_app.post("/wrong/buy")
def wrong_buy():
    with Session() as session:
        user = session.get_one(User, uuid.UUID(flask.session["_user_id"]))  # as Flask-Login does
        show = session.get_one(Show, 1)
        if show.sold >= show.capacity:
            return "", 409
        show.sold = Show.sold + 1
        return "", issue(session, Ticket(show_id=show.id, user_id=user.id))


@flask_app.post("/right/buy/<uuid:user_id>")
def right_buy(user_id):
    with Session() as session:
        show = session.get_one(Show, 1)
        sale = update(Show).where(Show.id == show.id, Show.sold < Show.capacity).values(sold=Show.sold + 1)
        if not session.execute(sale).rowcount:
            return "", 409
        return "", issue(session, Ticket(show_id=show.id, user_id=user_id))


@flask_app.post("/wrong/rush")
def wrong_rush():
    """A double click shows this lost update already."""
    with Session() as session:
        user = session.scalars(select(User).filter_by(email=flask.request.authorization.token)).one()
        show = session.get_one(Show, 1)
        if show.sold >= show.capacity:
            return "", 409
        show.sold += 1
        show.host_id = user.id
        session.commit()
    return ""


@flask_app.post("/right/host/<uuid:user_id>")
def right_host(user_id):
    """It compares the id in the URL with that of the user whom it has loaded, so the twin needs a swap."""
    with Session() as session:
        user = session.scalars(select(User).filter_by(email=flask.request.authorization.token)).one()
        if user.id != user_id:
            return "", 403
        session.get_one(Show, 1).host_id = user.id
        session.commit()
    return ""


@flask_app.post("/right/adopt")
def right_adopt():
    """It compares a value that the database derives from the user, so no twin can call it."""
    with Session() as session:
        token = flask.request.authorization.token
        user, shouted = session.execute(select(User, func.upper(User.email)).filter_by(email=token)).one()
        if shouted != token.upper():
            return "", 403
        session.get_one(Show, 1).host_id = user.id
        session.commit()
    return ""


def preview(*, lock):
    """The limit is a constant, and each ticket needs a user of its own."""
    with Session() as session:
        user = session.scalars(select(User).filter_by(email=flask.request.authorization.token)).one()
        show = session.get_one(Show, 1, with_for_update=lock)
        if session.scalar(select(func.count(Ticket.id)).filter_by(show_id=show.id)) >= 1000:
            return "", 409
        return "", issue(session, Ticket(show_id=show.id, user_id=user.id))


@flask_app.post("/wrong/preview")
def wrong_preview():
    return preview(lock=False)


@flask_app.post("/right/preview")
def right_preview():
    return preview(lock=True)


def current_user() -> User:
    raise fastapi.HTTPException(401)


def book(user, quantity, *, lock):
    with Session() as session:
        show = session.get_one(Show, 1, with_for_update=lock)
        booked = session.scalar(select(func.sum(Ticket.quantity)).filter_by(show_id=show.id)) or 0
        if booked + quantity > show.capacity:
            return fastapi.Response(status_code=409)
        return fastapi.Response(status_code=issue(session, Ticket(show_id=show.id, user_id=user.id, quantity=quantity)))


@fastapi_app.post("/wrong/book")
def wrong_book(quantity: int, user: Annotated[User, fastapi.Depends(current_user)]) -> fastapi.Response:
    return book(user, quantity, lock=False)


@fastapi_app.post("/right/book")
def right_book(quantity: int, user: Annotated[User, fastapi.Depends(current_user)]) -> fastapi.Response:
    return book(user, quantity, lock=True)
