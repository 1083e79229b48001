"""Check files for SQLAlchemy, by itself and under FastAPI."""

import shutil
from pathlib import Path

import pytest

from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.check_files import run_check
from tests.gate.techniques.support import check_source, replace_once

PROJECT = Path(__file__).with_name("sqlalchemy_shop")
RACE = Check("interleave", "short", effort=0.1)

WITH_ONE_CONNECTION = """
import fencepost
from sqlalchemy import create_engine, text

@fencepost.setup
def seed(path):
    with open(path).begin() as con:
        con.execute(text("CREATE TABLE stock AS SELECT 1 AS n"))

def open(path): return create_engine(f"sqlite:///{path}", pool_size=1, max_overflow=0, pool_timeout=0)
def close(engine): engine.dispose()

def buy(engine):
    with engine.begin() as con:
        return con.execute(text("UPDATE stock SET n = 0 WHERE n = 1")).rowcount
"""


@pytest.mark.slow
def test_the_reproducer_of_a_race_runs_under_fastapi(tmp_path):
    path = shutil.copytree(PROJECT, tmp_path / "project") / "check_shop.py"
    path.write_text(replace_once(path.read_text(), "/buy/", "/buy-without-lock/"))
    result = run_check(path, RACE)
    assert result.finding.diagnostic.location.function == "_buy"
    assert result.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.slow
def test_a_connection_that_the_pool_loses_is_a_weakness_of_sqlalchemy(tmp_path):
    result = check_source(tmp_path, WITH_ONE_CONNECTION, Check("interrupt", "short"))
    assert result.status is Status.WARNING
    assert result.finding.framework == "SQLAlchemy"
