"""How a race ends if no schedule fails. It is complete only if nothing was left out, and otherwise it warns."""

import contextlib
import logging.handlers
import os
import re
import shelve
import shutil
import sqlite3
import tempfile
from pathlib import Path

import cachelib
import fakeredis
import pytest
from django.core.cache.backends.locmem import LocMemCache

import fencepost
from fencepost.base.verdicts import Verdict, Weight, verdict_of
from fencepost.races.doubts import Doubt, doubts_about
from fencepost.races.reports import NoFailure
from fencepost.schedules.executions import Action, Gap, Request
from fencepost.schedules.search import Coverage

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("gap", [None, *Gap])
@pytest.mark.parametrize("is_exhausted", [True, False])
def test_only_an_exhausted_search_without_gaps_is_complete(is_exhausted, gap):
    coverage = Coverage(2, is_exhausted=is_exhausted, gaps={gap: Action(0, Request("SELECT 1"))} if gap else {})
    result = NoFailure(coverage=coverage, doubts=list(doubts_about(coverage)))
    report = result.report()
    assert report.complete == (is_exhausted and gap is None)
    assert bool(report.warnings) != report.complete
    assert str(report).startswith("complete" if report.complete else "not complete")
    assert verdict_of(result.weights) is (Verdict.UNKNOWN if gap is Gap.HIDDEN_COMMIT else Verdict.VALID)


@pytest.mark.parametrize(
    ("subject", "entry", "is_declared"),
    [
        ("/run/spool/job[1]", "job[1]", True),
        ("/run/spool/job.lock", "*.lock", True),
        ("/run/spool/job", "spool", True),
        ("/run/spool/job", "/run", True),
        ("/run/spool/job", "/run/spo", False),
        ("/run/spool/job", "cache", False),
        ("/run/spool/job", ".", False),
        ("cache", "cache", True),
        ("cache", "redis", False),
        ("account", "*", False),
    ],
)
def test_an_entry_declares_only_the_gap_that_it_names(subject, entry, is_declared):
    assert Doubt(Weight.GAP, "", subject).given([entry]).weight is (Weight.ADVICE if is_declared else Weight.GAP)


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


def set_other_key_in_django(_directory):
    django_cache().set_many({"other": 1})


def clear_django(_directory):
    django_cache().clear()


def in_redis(*command):
    def send(_directory):
        fakeredis.FakeRedis().execute_command(*command)

    send.__name__ = command[0]  # for the id of the test
    return send


def appending_to(name, mode="a"):
    def append(directory):
        with open(directory / name, mode) as file:
            file.write("paid")

    return append


def read_log(directory):
    with contextlib.suppress(FileNotFoundError):
        (directory / "app.log").read_text()


def rotate_log(directory):
    with contextlib.closing(logging.handlers.RotatingFileHandler(directory / "out", "a", 1, 1)) as handler:
        handler.emit(logging.makeLogRecord({"msg": "paid"}))


def use_temporary_files(directory):
    with tempfile.TemporaryFile(dir=directory), tempfile.NamedTemporaryFile(dir=directory), open(os.devnull, "w"):
        pass


def mark_once(directory):
    if not (directory / "spool/mark").exists():
        (directory / "spool/mark").touch()


def number_a_file(directory):
    (directory / f"spool/{len(os.listdir(directory / 'spool'))}").touch()


def count_in_shelf(directory):
    with shelve.open(directory / "shelf") as shelf:  # noqa: S301 - our own file
        shelf["count"] = shelf.get("count", 0) + 1


def in_second_database(sql):
    def run(directory):
        with contextlib.closing(sqlite3.connect(directory / "second.db", isolation_level=None)) as connection:
            connection.execute(sql)

    return run


def do_nothing(_directory):
    pass


@pytest.fixture
def race_with(execute, tmp_path):
    """Race two correct actors, each of which also calls a function with a directory."""

    def actor(use):
        def act():
            execute("UPDATE wallet SET balance = balance + 1")
            return use(tmp_path)

        return act

    def reset():
        django_cache().clear()
        shutil.rmtree(tmp_path / "spool", ignore_errors=True)
        (tmp_path / "spool").mkdir()
        (tmp_path / "spool/job").touch()

    in_second_database("CREATE TABLE visit AS SELECT 0 AS count")(tmp_path)
    return lambda first, second, **options: fencepost.race(actor(first), actor(second), reset=reset, **options)


@pytest.mark.parametrize(
    ("first", "second", "name"),
    [
        (set_in_django, get_from_django, "cache"),
        (clear_django, get_from_django, "cache"),
        (set_in_cachelib, set_in_cachelib, "cache"),
        (set_in_redis, set_in_async_redis, "redis"),
        (set_in_redis, in_redis("MGET", "other", "mark"), "redis"),
        (in_redis("FLUSHDB"), in_redis("GET", "mark"), "redis"),
        (write_same_file, write_same_file, "mark"),
        (write_same_file, write_by_relative_path, "mark"),
        (appending_to("count", "a+"), appending_to("count", "a+"), "count"),
        (appending_to("app.log"), read_log, "app.log"),
        (claim_job, claim_job, "job"),
        (truncate_job, read_job, "job"),
        (remove_spool, read_job, "job"),
        (mark_once, mark_once, "mark"),
        (number_a_file, number_a_file, "spool"),
        (count_in_shelf, count_in_shelf, "shelf"),
        (in_second_database("UPDATE visit SET count = count + 1"), in_second_database("SELECT 1"), "second.db"),
    ],
)
def test_a_race_is_inconclusive_until_shared_state_is_declared(race_with, first, second, name):
    with pytest.raises(fencepost.Inconclusive, match=rf"(?s)the actors share .*unchecked=\['{re.escape(name)}'\]"):
        race_with(first, second)
    report = race_with(first, second, unchecked=[name])
    assert (report.complete, report.warnings) == (False, ())
    assert name in str(report)


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (get_from_django, get_from_django),
        (set_in_django, do_nothing),
        (set_in_django, set_other_key_in_django),
        (in_redis("GET", "mark"), in_redis("GET", "mark")),
        (set_in_redis, in_redis("SET", "other", 1)),
        (in_redis("RPUSH", "mails", 1), in_redis("RPUSH", "mails", 1)),
        (write_own_file, write_own_file),
        (use_own_directory, use_own_directory),
        (use_temporary_files, use_temporary_files),
        (link_to_job, read_job),
        (read_job, read_job),
        (appending_to("audit.txt"), appending_to("audit.txt")),
        (rotate_log, rotate_log),
        (in_second_database("SELECT * FROM visit"), in_second_database("SELECT * FROM visit")),
    ],
)
def test_state_that_cannot_race_is_no_gap(race_with, first, second):
    assert race_with(first, second).complete


def test_a_file_that_is_named_after_a_new_row_is_private(execute, tmp_path):
    def pay():
        [(balance,)] = execute("UPDATE wallet SET balance = balance + 1 RETURNING balance")
        (tmp_path / f"receipt-{balance}").write_text("paid")

    assert fencepost.race(pay, pay).complete


def test_a_declaration_leaves_the_other_gaps(race_with, tmp_path):
    def use_both(directory):
        write_same_file(directory)
        set_in_django(directory)

    with pytest.raises(fencepost.Inconclusive, match=r"unchecked=\['cache', 'mark'\]") as raised:
        race_with(use_both, use_both, unchecked="cache")
    assert f"the file {tmp_path / 'mark'} at " in str(raised.value)
    assert "a key of a cache" not in str(raised.value)


def test_a_race_that_is_found_outweighs_a_gap(execute, tmp_path):
    def pay():
        [(balance,)] = execute("SELECT balance FROM wallet")
        execute(f"UPDATE wallet SET balance = {balance - 1}")
        write_same_file(tmp_path)

    with pytest.raises(fencepost.RaceFound):
        fencepost.race(pay, pay)


@pytest.mark.parametrize("unchecked", [True, [1], [""]])
def test_unchecked_takes_only_names(unchecked):
    with pytest.raises(TypeError, match="unchecked must be a list of names"):
        fencepost.race(list, list, unchecked=unchecked)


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
