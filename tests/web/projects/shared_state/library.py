"""Each endpoint lends a book, which is a race unless something outside of the database prevents it."""

import os
import time
from pathlib import Path

import fakeredis
import redis
import redis.asyncio
from cachelib import RedisCache
from fastapi import FastAPI, Response
from flask import Flask, request
from flask_caching import Cache
from sqlalchemy import StaticPool, create_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

engine = create_engine("sqlite://", poolclass=StaticPool, connect_args={"check_same_thread": False})
app = Flask(__name__)
api = FastAPI()
cache = Cache(app, config={"CACHE_TYPE": "SimpleCache"})
real = redis.Redis.from_url(os.environ["LIBRARY_REDIS"], single_connection_client=True)
cache_in_redis = RedisCache(real)
fake = fakeredis.FakeRedis(db=2, decode_responses=True)
fake_async = fakeredis.FakeAsyncRedis()


class Base(DeclarativeBase):
    pass


class Book(Base):
    __tablename__ = "book"
    id: Mapped[int] = mapped_column(primary_key=True)
    loans: Mapped[int] = mapped_column(default=0)


class Scan(Base):
    __tablename__ = "scan"
    id: Mapped[int] = mapped_column(primary_key=True)
    size: Mapped[int]


def lend():
    with Session(engine) as session, session.begin():
        session.get(Book, 1).loans += 1
    return "lent"


@app.post("/upload")
def upload():
    with Session(engine) as session, session.begin():
        session.add(scan := Scan(size=0))
        session.flush()
        directory = Path(app.config["SCANS"], f"scan-{scan.id}")
        directory.mkdir()
        request.files["page"].save(directory / "page.txt")
        scan.size = (directory / "page.txt").stat().st_size
    return "stored"


@app.post("/upload/staged")
def upload_under_one_name():
    staged = Path(app.config["SCANS"], "staged")
    request.files["page"].save(staged)
    with Session(engine) as session, session.begin():
        session.get(Book, 1, with_for_update=True)
        session.add(Scan(size=staged.stat().st_size))
    staged.unlink()
    return "stored"


@app.post("/upload/attach")
def attach_upload():
    size = Path(app.config["SCANS"], "earlier").stat().st_size
    with Session(engine) as session, session.begin():
        session.add(Scan(size=size))
    return "stored"


@cache.memoize()
def opening_hours():
    return "9 to 5"


@app.post("/cache/add")
def with_cache_lock():
    cache.delete_memoized(opening_hours)  # its keys are random from here on
    opening_hours()
    if not cache.add("lock", 1, timeout=1):
        return "busy", 429
    try:
        return lend()
    finally:
        cache.delete("lock")


@app.post("/redis/cache")
def with_cache_in_redis():
    if not cache_in_redis.add("cached lock", 1, timeout=30):
        return "busy", 429
    try:
        return lend()
    finally:
        cache_in_redis.delete("cached lock")


@app.post("/redis/lock")
def with_lock():
    real.incr("requests")
    with real.lock("lock", timeout=30):
        return lend()


@app.post("/redis/get-then-set")
def with_get_then_set():
    if real.get("flag"):
        return "busy", 429
    real.set("flag", 1, ex=30)
    try:
        return lend()
    finally:
        real.delete("flag")


@app.post("/redis/no-timeout")
def with_lock_without_timeout():
    while not fake.set("lock", 1, nx=True):
        time.sleep(1)
    try:
        return lend()
    finally:
        fake.delete("lock")


@app.post("/redis/short-lock")
def with_short_lock():
    if not fake.set("short lock", 1, nx=True, px=1):
        return "busy", 429
    try:
        return lend()
    finally:
        fake.pexpire("short lock", 0)


@app.post("/redis/watch")
def with_ticket():
    def take_ticket(pipeline):
        left = int(pipeline.hget("tickets", "left"))
        pipeline.multi()
        pipeline.hset("tickets", "left", max(left - 1, 0))
        return left > 0

    return lend() if fake.transaction(take_ticket, "tickets", value_from_callable=True) else ("no ticket", 409)


@app.post("/redis/voucher")
def with_voucher():
    return lend() if real.decr("vouchers") >= 0 else ("no voucher", 409)


@app.post("/redis/configure")
def with_configuration():
    real.config_set("maxmemory", 0)
    return lend()


@api.post("/async/lock")
async def with_async_lock():
    client = redis.asyncio.Redis.from_url(os.environ["LIBRARY_REDIS"], socket_timeout=5)
    async with client, client.lock("async lock", timeout=30):
        return lend()


@api.post("/async/counter")
async def with_async_counter():
    async with fake_async.pipeline() as pipeline:
        count, _ = await pipeline.incr("today").expire("today", 60).execute()
    return lend() if count == 1 else Response(status_code=429)


@api.post("/async/voucher")
async def with_async_voucher():
    async with redis.asyncio.Redis.from_url(os.environ["LIBRARY_REDIS"]) as client:
        return lend() if await client.lpop("codes") else Response(status_code=409)
