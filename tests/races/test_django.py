"""``race`` finds Django's test database by itself. The tests in django_project/ run in a process of their own."""

import json
import os
import subprocess
import sys
from pathlib import Path

import psycopg
import pytest

from fencepost.storage.postgres.server import _shared_cluster

pytestmark = pytest.mark.slow

PROJECT = Path(__file__).with_name("django_project")
USER = "django_user"
PASSWORD = "django-password"  # noqa: S105 - of a temporary server
RACE_WITHOUT_A_TEST = """
import django, fencepost
django.setup()
from shop.models import redeem
fencepost.race(lambda: redeem("ann"), lambda: redeem("bob"))
"""


@pytest.fixture(scope="module")
def postgres():
    """The settings for a user who can create databases, but is no superuser."""
    server = _shared_cluster().url
    with psycopg.connect(server.text, autocommit=True) as connection:
        connection.execute(f"DROP ROLE IF EXISTS {USER}; CREATE ROLE {USER} LOGIN CREATEDB PASSWORD '{PASSWORD}'")
    login = {"HOST": server.host, "PORT": server.port, "USER": USER, "PASSWORD": PASSWORD}
    return {"ENGINE": "django.db.backends.postgresql", "NAME": "shop", **login}


def run_python(databases, *arguments, **variables):
    environment = os.environ | variables
    environment["DJANGO_SETTINGS_MODULE"] = "shop.settings"
    environment["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    environment["SHOP_DATABASES"] = json.dumps(databases)
    command = [sys.executable, *arguments]
    return subprocess.run(command, cwd=PROJECT, env=environment, capture_output=True, text=True, check=False)  # noqa: S603


def assert_passes(databases, selection, **variables):
    options = [
        "-c",
        os.devnull,
        "--rootdir=.",
        "--noconftest",
        "-p",
        "pytest_django.plugin",
        "-p",
        "no:cacheprovider",
        "-W",
        "error",
    ]
    process = run_python(databases, "-m", "pytest", *options, "shop/check_races.py", "-k", selection, **variables)
    assert process.returncode == 0, process.stdout + process.stderr


@pytest.mark.essential
def test_psycopg2_and_the_refusals(postgres):
    databases = {"default": postgres, "other": postgres | {"NAME": "other"}}
    assert_passes(databases, "test_", SHOP_WITHOUT_PSYCOPG="1")


def test_psycopg_with_a_pool(postgres):
    assert_passes({"default": postgres | {"OPTIONS": {"pool": True}}}, "both_verdicts")


def test_the_actors_reach_the_server_that_hostaddr_names(postgres, tmp_path):
    settings = postgres | {"HOST": str(tmp_path), "OPTIONS": {"hostaddr": postgres["HOST"]}}
    assert_passes({"default": settings}, "both_verdicts", SHOP_WITHOUT_PSYCOPG="1")


@pytest.mark.essential
def test_sqlite(tmp_path):
    settings = {"ENGINE": "django.db.backends.sqlite3", "NAME": str(tmp_path / "real.db")}
    settings |= {"TEST": {"NAME": str(tmp_path / "test.db")}, "OPTIONS": {"transaction_mode": "IMMEDIATE"}}
    assert_passes({"default": settings}, "both_verdicts or without_access or own_request")
    assert not (tmp_path / "real.db").exists()


@pytest.mark.essential
def test_outside_of_a_test_even_a_name_with_the_prefix_is_refused(postgres):
    process = run_python({"default": postgres | {"NAME": "test_shop"}}, "-c", RACE_WITHOUT_A_TEST)
    assert "Inconclusive: refusing to change the database test_shop" in process.stderr


def test_mysql_is_refused(tmp_path):
    settings = {"ENGINE": "django.db.backends.mysql", "NAME": "test_shop", "HOST": str(tmp_path / "no.sock")}
    program = f"import pymysql; pymysql.install_as_MySQLdb()\n{RACE_WITHOUT_A_TEST}"
    process = run_python({"default": settings}, "-c", program)
    assert "Inconclusive: race does not support MySQL" in process.stderr
