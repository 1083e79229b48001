"""Each function has a bug for which the obvious remedy is not enough."""

import smtplib

import flask
from sqlalchemy import ForeignKey, func, select, update
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, relationship, sessionmaker

Session = sessionmaker()
app = flask.Flask(__name__)


class Base(DeclarativeBase):
    id: Mapped[int] = mapped_column(primary_key=True)
    amount: Mapped[int] = mapped_column(default=20)


class Farmer(Base):
    __tablename__ = "farmers"


class Sack(Base):
    __tablename__ = "sacks"
    farmer_id: Mapped[int | None] = mapped_column(ForeignKey("farmers.id"))
    farmer: Mapped[Farmer | None] = relationship(lazy="joined")


class Cart(Base):
    __tablename__ = "carts"


class Crate(Base):
    __tablename__ = "crates"
    cart_id: Mapped[int] = mapped_column(ForeignKey("carts.id"))


class Order(Base):
    __tablename__ = "orders"


class Invoice(Base):
    __tablename__ = "invoices"


class Bin(Base):
    __tablename__ = "bins"


class Wheel(Base):
    __tablename__ = "wheels"


class Oven(Base):
    __tablename__ = "ovens"


class Sieve(Base):
    __tablename__ = "sieves"


class Miller(Base):
    __tablename__ = "millers"
    name: Mapped[str]
    left_in: Mapped[int | None]


class Debt(Base):
    __tablename__ = "debts"


class Gift(Base):
    __tablename__ = "gifts"


@app.post("/weigh")
def weigh():
    with Session() as session:
        sack = session.scalars(select(Sack).where(Sack.id == 1)).one()
        sack.amount += 5
        session.commit()
    return ""


@app.post("/load")
def load():
    with Session() as session:
        cart = session.get(Cart, 1)
        if session.scalar(select(func.count()).where(Crate.cart_id == cart.id)) >= 3:
            return "", 409
        session.add(Crate(cart_id=cart.id))
        session.commit()
    return ""


@app.post("/bill")
def bill():
    with Session() as session:
        if not session.execute(update(Order).where(Order.amount > 0).values(amount=0)).rowcount:
            return "", 409
        session.commit()
        smtplib.SMTP().sendmail("mill@example.com", ["ada@example.com"], "Your invoice")
        session.add(Invoice(amount=60))
        session.commit()
    return ""


def load_sieve():
    flask.g.session = Session()
    flask.g.sieve = flask.g.session.get(Sieve, 1)


@app.post("/sift")
def sift():
    """Only Flask's ``g`` has the row, and the session."""
    load_sieve()
    flask.g.sieve.amount += 5
    flask.g.session.commit()
    return ""


def save(session):
    session.commit()


@app.post("/turn")
def turn():
    """The commit that would release a lock is in a helper, which others may need as it is."""
    with Session() as session:
        amount = session.query(Wheel).one().amount
        save(session)
        session.query(Wheel).update({"amount": amount + 1})
        save(session)
    return ""


@app.post("/hire/<name>")
def hire(name):
    """Any number of former millers may have the same name."""
    with Session() as session:
        if session.scalar(select(Miller).where(Miller.name == name, Miller.left_in.is_(None))):
            return "", 409
        session.add(Miller(name=name))
        session.commit()
    return ""


@app.post("/remind")
def remind():
    """In one transaction, an error at the last debt would have all mails sent again."""
    with Session() as session:
        for debt in session.scalars(select(Debt).where(Debt.amount > 0)).all():
            debt.amount = 0
            session.commit()
            smtplib.SMTP().sendmail("mill@example.com", ["ada@example.com"], "Please pay")
        session.add(Farmer())
        session.commit()
    return ""


@app.post("/thank")
def thank():
    """The first commit would release the locks on all gifts, which a test with one gift does not show."""
    with Session() as session:
        for gift in session.scalars(select(Gift).where(Gift.amount > 0)).all():
            smtplib.SMTP().sendmail("mill@example.com", ["ada@example.com"], "Thank you")
            gift.amount = 0
            session.commit()
    return ""


def pour(target):
    target.amount += 5
    Session.object_session(target).commit()


async def heat(session, oven):
    oven.amount += 5
    await session.commit()
