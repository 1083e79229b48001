import sqlite3
import time

from fencepost import QueueGuarantees

MODEL = QueueGuarantees()


def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS job (name, due DEFAULT 0, token DEFAULT 0)")
    return db


def put(db, name):
    db.execute("INSERT INTO job (name) VALUES (?)", (name,))


def claim(db):
    take = """UPDATE job SET due = ?1 + 30, token = token + 1
        WHERE name = (SELECT name FROM job WHERE due <= ?1) RETURNING name, token"""
    row = db.execute(take, (time.time(),)).fetchone()
    return row and (row[0], row)


def ack(db, ticket):
    db.execute("DELETE FROM job WHERE name = ?", ticket[:1])


def nack(db, ticket):
    db.execute("UPDATE job SET due = 0 WHERE name = ?", ticket[:1])
