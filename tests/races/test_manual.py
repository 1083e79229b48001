"""The examples of ``race`` in the manual pass with their locks, and fail without them."""

import re
from pathlib import Path

import psycopg
import pytest

import fencepost
from tests.races.suites import run_pytest

pytestmark = pytest.mark.slow

PAGE = (Path(__file__).parents[2] / "docs" / "race.md").read_text(encoding="utf-8")
FILES = dict(re.findall(r"`([\w/]+\.py)`:\n\n```python\n(.*?)^```", PAGE, re.DOTALL | re.MULTILINE))

SETTINGS = """
INSTALLED_APPS = ["shop"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
DATABASES = {{"default": {database!r}}}
"""


def test_plain_sql_and_sqlalchemy(tmp_path):
    coupon = FILES["test_coupon.py"]
    stock = FILES["test_stock.py"]
    files = {
        "test_coupon.py": coupon,
        "test_locked_coupon.py": coupon.replace("FROM coupon", "FROM coupon FOR UPDATE"),
        "test_stock.py": stock,
        "test_unlocked_stock.py": stock.replace(".with_for_update()", ""),
    }
    output, outcomes = run_pytest(tmp_path, files)
    assert outcomes == {
        "test_coupon": "FAILED",
        "test_locked_coupon": "PASSED",
        "test_stock": "PASSED",
        "test_unlocked_stock": "FAILED",
    }, output
    assert output.count("E       fencepost.RaceFound: error[check-then-act]") == 2
    assert output.count("help: read what the check depends on with select(...).with_for_update()") >= 1

    (shown,) = re.findall(r"```text\n(.*?)^```", PAGE, re.DOTALL | re.MULTILINE)
    printed = "".join(f"{line[8:]}\n" for line in output.splitlines() if line.startswith("E  "))
    assert shown in printed


@pytest.fixture(scope="module")
def django_settings():
    with fencepost.postgres() as url, psycopg.connect(url) as connection:
        info = connection.info
        database = {"NAME": info.dbname, "USER": info.user, "PASSWORD": info.password, "HOST": info.host}
        yield SETTINGS.format(database=database | {"PORT": info.port, "ENGINE": "django.db.backends.postgresql"})


@pytest.mark.parametrize(("lock", "outcome"), [(".select_for_update()", "PASSED"), ("", "FAILED")])
def test_django(tmp_path, django_settings, lock, outcome):
    files = {
        "settings.py": django_settings,
        "shop/__init__.py": "",
        "shop/models.py": FILES["shop/models.py"].replace(".select_for_update()", lock),
        "test_shop.py": FILES["test_shop.py"],
    }
    output, outcomes = run_pytest(tmp_path, files, "-p", "pytest_django.plugin", "--ds", "settings")
    assert outcomes == {"test_shop": outcome}, output
    assert ("--> shop/models.py:14 in buy" in output) == (outcome == "FAILED"), output
