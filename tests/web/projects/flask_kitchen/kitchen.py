"""A kitchen whose users are called cooks. Each bug takes a second request that differs, or the right kind of lock."""

from flask import Flask, request
from flask_sqlalchemy import SQLAlchemy
from sqlalchemy.exc import IntegrityError

app = Flask(__name__)
app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite://"
db = SQLAlchemy(app)


class Cook(db.Model):
    id = db.Column(db.Integer, primary_key=True)
    badge = db.Column(db.String, unique=True)


class Spice(db.Model):
    id = db.Column(db.Integer, primary_key=True)
    name = db.Column(db.String, unique=True)


class Dish(db.Model):
    id = db.Column(db.Integer, primary_key=True)
    title = db.Column(db.String, unique=True)
    spice_id = db.Column(db.ForeignKey("spice.id"))


class Pot(db.Model):
    id = db.Column(db.Integer, primary_key=True)
    portions = db.Column(db.Integer, default=100)
    is_ordered = db.Column(db.Boolean, default=False)


class Serving(db.Model):
    id = db.Column(db.Integer, primary_key=True)
    pot_id = db.Column(db.ForeignKey("pot.id"))
    cook_id = db.Column(db.ForeignKey("cook.id"))


@app.post("/dishes")
def add_dish():
    spice = Spice.query.filter_by(name=request.json["spice"]).first()
    if spice is None:
        spice = Spice(name=request.json["spice"])
        db.session.add(spice)
        db.session.flush()
    db.session.add(Dish(title=request.json["title"], spice_id=spice.id))
    try:
        db.session.commit()
    except IntegrityError:
        return "that title is taken", 409
    return "", 201


@app.post("/pots/<int:key>/serve")
def serve(key):
    db.session.add(Serving(pot_id=key))
    pot = db.session.scalar(db.select(Pot).filter_by(id=key))
    pot.portions -= 1
    db.session.commit()
    return ""


@app.post("/pots/<int:key>/taste")
def taste(key):
    cook = db.session.scalar(db.select(Cook).filter_by(badge=request.headers["Badge"]).with_for_update())
    pot = db.session.get(Pot, key)
    pot.portions -= 2
    db.session.add(Serving(cook_id=cook.id))
    db.session.commit()
    return ""


@app.post("/pots/<int:key>/order")
def order(key):
    pot = db.session.get(Pot, key, with_for_update=True)
    if pot is None or pot.is_ordered:
        return "", 400
    pot.is_ordered = True
    db.session.commit()
    return ""


@app.delete("/pots/<int:key>")
def pour_away(key):
    pot = db.session.get(Pot, key)
    if pot is None or pot.is_ordered:
        return "", 400
    db.session.delete(pot)
    db.session.commit()
    return ""


@app.get("/pots/<int:key>")
def show(key):
    return f"{db.session.get(Pot, key).portions} portions"
