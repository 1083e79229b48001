"""Check files for a counter that must stay even, one for each way to reach PostgreSQL.

``add`` is correct. ``add_in_steps`` commits twice, and ``add_again`` repeats its statement after any error.
"""

COUNTER = """
from fencepost import Call, Model

class Pairs(Model):
    empty = 0
    def actions(self, state):
        return [Call("add"), Call("add_in_steps"), Call("add_again")] if state == 0 else []
    def add(self, state):
        return state + 2, None
    add_in_steps = add_again = add

MODEL = Pairs()
SHARED = False
STORAGE = "postgresql"
CREATE = "CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS value"
READ = "SELECT value FROM counter"

async def observe(url):
    db = await open(url)
    try:
        return await _read(db)
    finally:
        await close(db)

async def add(db):
    await _add(db, 1, 1)

async def add_in_steps(db):
    await _add(db, 41)
    await _add(db, -39)

async def add_again(db):
    try:
        await _add(db, 2)
    except Exception:
        other = await open(os.environ["DATABASE_URL"])
        await _add(other, 2)
        await close(other)
"""
SYNCHRONOUS_COUNTER = COUNTER.replace("async ", "").replace("await ", "")

DB_API = """
def open(url):
    db = _connect(url)
    db.cursor().execute(CREATE)
    db.commit()
    return db

def close(db):
    db.close()

def _read(db):
    cursor = db.cursor()
    cursor.execute(READ)
    return cursor.fetchone()[0]

def _add(db, *amounts):
    try:
        for amount in amounts:
            db.cursor().execute("UPDATE counter SET value = value + %s", [amount])
        db.commit()
    except BaseException:
        db.rollback()
        raise
"""

PSYCOPG = """
import os, psycopg

def _connect(url):
    return psycopg.connect(url)
"""

PSYCOPG2 = """
import os, psycopg2

def _connect(url):
    return psycopg2.connect(url)
"""

PG8000 = """
import os, urllib.parse, pg8000.dbapi

def _connect(url):
    parts = urllib.parse.urlsplit(url)
    return pg8000.dbapi.connect(parts.username, parts.hostname, parts.path[1:], parts.port, parts.password)
"""

ASYNCPG_POOL = """
import os, asyncpg

async def open(url):
    pool = await asyncpg.create_pool(url, min_size=1)
    await pool.execute(CREATE)
    return pool

async def close(pool):
    pool.terminate()

async def _read(pool):
    return await pool.fetchval(READ)

async def _add(pool, *amounts):
    async with pool.acquire() as db, db.transaction():
        for amount in amounts:
            await db.execute("UPDATE counter SET value = value + $1", amount)
"""

SQLALCHEMY_ON_PG8000 = """
import os, sqlalchemy

def open(url):
    engine = sqlalchemy.create_engine(url.replace("postgresql:", "postgresql+pg8000:"))
    with engine.begin() as db:
        db.exec_driver_sql(CREATE)
    return engine

def close(engine):
    engine.dispose()

def _read(engine):
    with engine.connect() as db:
        return db.exec_driver_sql(READ).scalar()

def _add(engine, *amounts):
    with engine.begin() as db:
        for amount in amounts:
            db.execute(sqlalchemy.text("UPDATE counter SET value = value + :amount"), {"amount": amount})
"""

DJANGO = """
import os
from django.conf import settings
from django.db import connection, transaction

settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}})

def open(url):
    connection.close()
    connection.cursor().execute(CREATE)
    return url

def close(db):
    connection.close()

def _read(db):
    with connection.cursor() as cursor:
        cursor.execute(READ)
        return cursor.fetchone()[0]

def _add(db, *amounts):
    with transaction.atomic():
        for amount in amounts:
            connection.cursor().execute("UPDATE counter SET value = value + %s", [amount])
"""

CHECK_FILES = {
    "psycopg": PSYCOPG + DB_API + SYNCHRONOUS_COUNTER,
    "psycopg2": PSYCOPG2 + DB_API + SYNCHRONOUS_COUNTER,
    "pg8000": PG8000 + DB_API + SYNCHRONOUS_COUNTER,
    "asyncpg with a pool": ASYNCPG_POOL + COUNTER,
    "SQLAlchemy": SQLALCHEMY_ON_PG8000 + SYNCHRONOUS_COUNTER,
    "Django": DJANGO + SYNCHRONOUS_COUNTER,
}
