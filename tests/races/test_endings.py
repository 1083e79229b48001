"""How a race ends if no schedule fails. It is complete only if nothing was left out, and otherwise it warns."""

import contextlib
import os
import shutil
import sqlite3
import tempfile
import warnings
from pathlib import Path

import cachelib
import fakeredis
import pytest
from django.core.cache.backends.locmem import LocMemCache

import fencepost
from fencepost.races.reports import Report
from fencepost.schedules.executions import Action, Gap, Request
from fencepost.schedules.search import Coverage


@pytest.mark.parametrize("gap", [None, *Gap])
@pytest.mark.parametrize("is_exhausted", [True, False])
def test_only_an_exhausted_search_without_gaps_is_complete(is_exhausted, gap):
    gaps = {gap: Action(0, Request("SELECT 1"))} if gap else {}
    report = Report.of(Coverage(2, is_exhausted=is_exhausted, gaps=gaps), refusals={}, masked=[], warnings=[])
    assert report.complete == (is_exhausted and gap is None)
    assert bool(report.warnings) != report.complete
    assert str(report).startswith("complete" if report.complete else "not complete")


@pytest.fixture
def execute(tmp_path):
    def execute(sql):
        with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as connection:
            connection.execute("PRAGMA synchronous = OFF")
            return connection.execute(sql).fetchall()

    with fencepost.sqlite(tmp_path / "shop.db") as path:
        execute("CREATE TABLE wallet AS SELECT 100 AS balance")
        execute("CREATE TABLE product AS SELECT 2 AS price")
        yield execute


def django_cache():
    return LocMemCache("endings", {})


def set_in_django(_directory):
    django_cache().set("mark", 1)


def get_from_django(_directory):
    django_cache().get("mark")


def set_in_cachelib(_directory):
    cachelib.SimpleCache().set("mark", 1)


def set_in_redis(_directory):
    fakeredis.FakeRedis().set("mark", 1)


async def set_in_async_redis(_directory):
    async with fakeredis.FakeAsyncRedis() as client:
        await client.set("mark", 1)


def write_same_file(directory):
    (directory / "mark").write_text("1")


def write_own_file(directory):
    (directory / os.urandom(8).hex()).write_text("1")


def use_own_directory(directory):
    with tempfile.TemporaryDirectory(dir=directory) as own:
        Path(own, "mark").write_text("1")


def write_by_relative_path(directory):
    Path(os.path.relpath(directory / "mark")).write_text("1")


def read_job(directory):
    with contextlib.suppress(FileNotFoundError):
        (directory / "spool/job").read_text()


def claim_job(directory):
    with contextlib.suppress(FileNotFoundError):
        (directory / "spool/job").rename(directory / os.urandom(8).hex())


def link_to_job(directory):
    os.link(directory / "spool/job", directory / os.urandom(8).hex())


def truncate_job(directory):
    os.truncate(directory / "spool/job", 0)


def remove_spool(directory):
    shutil.rmtree(directory / "spool")


def do_nothing(_directory):
    pass


@pytest.mark.parametrize(
    ("first", "second", "shared"),
    [
        (set_in_django, get_from_django, "a cache"),
        (get_from_django, get_from_django, None),
        (set_in_django, do_nothing, None),
        (set_in_cachelib, set_in_cachelib, "a cache"),
        (set_in_redis, set_in_async_redis, "Redis"),
        (write_same_file, write_same_file, "a file"),
        (write_own_file, write_own_file, None),
        (use_own_directory, use_own_directory, None),
        (write_same_file, write_by_relative_path, "a file"),
        (claim_job, claim_job, "a file"),
        (truncate_job, read_job, "a file"),
        (remove_spool, read_job, "a file"),
        (link_to_job, read_job, None),
    ],
)
def test_a_race_is_not_complete_if_the_actors_share_other_state(execute, tmp_path, first, second, shared):
    def actor(use):
        def act():
            execute("UPDATE wallet SET balance = balance + 1")
            return use(tmp_path)

        return act

    def reset():
        django_cache().clear()
        (tmp_path / "spool").mkdir(exist_ok=True)
        (tmp_path / "spool/job").touch()

    with warnings.catch_warnings(record=True, action="always") as caught:
        report = fencepost.race(actor(first), actor(second), reset=reset)
    messages = [str(each.message) for each in caught if each.category is fencepost.RaceWarning]
    assert report.complete == (shared is None)
    assert [f"the actors share {shared}," in message for message in messages] == ([True] if shared else [])


def test_an_actor_can_open_a_file_whose_path_cannot_be_resolved(execute, tmp_path):
    (tmp_path / "price").write_text("5")

    def pay():
        directory = Path(tempfile.mkdtemp(dir=tmp_path))
        with contextlib.chdir(directory):
            directory.rmdir()
            price = Path("../price").read_text()
        execute(f"UPDATE wallet SET balance = balance - {price}")

    assert fencepost.race(pay, pay).complete


def test_a_loop_of_equal_queries_does_not_hide_a_lost_update(execute):
    def pay():
        total = sum(execute("SELECT price FROM product")[0][0] for _ in range(30))
        [(balance,)] = execute("SELECT balance FROM wallet")
        execute(f"UPDATE wallet SET balance = {balance - total}")

    with pytest.raises(fencepost.RaceFound, match="lost update"):
        fencepost.race(pay, pay)


def test_a_retry_that_never_reaches_the_database_is_inconclusive(execute):
    def pay():
        raise TypeError("a mistake in the test")

    with pytest.raises(fencepost.Inconclusive, match="never reached the database, even in its retry"):
        fencepost.race(pay, retry=pay, check=lambda: execute("SELECT balance FROM wallet") == [(100,)])
