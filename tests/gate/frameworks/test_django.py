"""Check files for Django: correct views pass, reproducers run, and Django's own weakness is told from the user's."""

import shutil
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.check_files import run_check, run_checks
from tests.cli.helpers import ROOT, gate
from tests.gate.techniques.support import assert_passed, replace_once

PROJECT = Path(__file__).with_name("django_shop")
RACE = Check("interleave", "short", effort=0.1)
INTERRUPT = Check("interrupt", "short", effort=0.1)

LEAKS_A_LOCK = """
import threading
from django.db import transaction
from shop.views import _sell

def open(path):
    connection.settings_dict["NAME"] = path
    return threading.Lock()

def buy(lock):
    if not lock.acquire(blocking=False):
        raise RuntimeError("the lock is kept")
    with transaction.atomic():
        status = _sell(Product.objects.get()).status_code
    lock.release()
    return status

def stock(lock):
    return Product.objects.get().stock
"""


@pytest.fixture
def project(tmp_path):
    return shutil.copytree(PROJECT, tmp_path / "project")


def with_view(path, view):
    path.write_text(replace_once(path.read_text(), "/buy/", view))
    return path


@pytest.mark.slow
def test_a_correct_view_passes_except_for_the_weakness_of_django(project):
    race, interrupt = run_checks(project / "check_shop.py", RACE, INTERRUPT)
    assert_passed(race)
    assert interrupt.status is Status.WARNING
    assert interrupt.finding.framework == "Django"
    assert interrupt.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.slow
def test_the_reproducer_of_a_race_runs_under_django(project):
    result = run_check(with_view(project / "check_shop.py", "/buy-without-lock/"), RACE)
    assert result.finding.diagnostic.location.function == "buy_without_lock"
    assert result.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.slow
def test_the_printed_line_accepts_the_weakness_but_no_bug_of_the_user(project):
    path = project / "check_shop_sqlite.py"
    command = (f"{path.name}::{INTERRUPT.name}", "--seed", 1, "--strict")
    process = gate(project, *command)
    line = '"check_shop_sqlite.py::interrupt:django" = "a weakness of Django"'
    assert line in process.stdout
    assert process.returncode == 1

    (project / "pyproject.toml").write_text(f"[tool.fencepost.known]\n{line}\n")
    process = gate(project, *command)
    assert "known failure" in process.stdout
    assert process.returncode == 0

    path.write_text(path.read_text() + LEAKS_A_LOCK)
    process = gate(project, *command)
    assert "the lock is kept" in process.stdout
    assert "within Django" not in process.stdout
    assert process.returncode == 1


@pytest.mark.slow
@pytest.mark.parametrize("name", ["check_shop.py", "check_shop_sqlite.py"])
def test_a_connection_that_stays_open_is_explained(project, name):
    path = project / name
    path.write_text(replace_once(path.read_text(), "def close(", "def _close("))
    with pytest.raises(ConfigError, match=r"define close\(\) to close the framework's connection"):
        run_check(path, RACE)


def test_the_manual_links_to_the_check_files_that_are_tested():
    manual = (ROOT / "docs" / "check-file-reference.md").read_text()
    for path in PROJECT.parent.glob("*/check_shop.py"):
        assert f"(../{path.relative_to(ROOT)})" in manual


@pytest.mark.slow
def test_a_partial_write_within_django_is_a_bug_of_the_user(project):
    path = with_view(project / "check_shop_sqlite.py", "/buy-in-two-transactions/")
    result = run_check(path, INTERRUPT)
    assert result.status is Status.FAILED
    assert result.finding.diagnostic.kind is Kind.PARTIAL_WRITE
    assert result.finding.framework is None


@pytest.mark.slow
def test_a_client_does_not_raise_the_exception_of_an_earlier_request(project):
    assert_passed(run_check(project / "check_shop_sqlite.py", Check("syscalls", "stock", seed=1, effort=0.2)))
