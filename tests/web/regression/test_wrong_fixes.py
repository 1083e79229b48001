"""The advice steers clear of the usual wrong fixes, and a regression test rejects them."""

import re
import shutil

import pytest

from tests.web.conftest import PROJECTS, Project
from tests.web.regression.support import outcomes

pytestmark = pytest.mark.slow

ATTEMPTS = {
    ("take", "lock"): "",
    ("take", "claim"): "",
    ("take", "unchecked_claim"): "one should get 409",
    ("take", "relative"): "one should get 409",
    ("take", "nowait"): "OperationalError",
    ("take", "skip_locked"): "DoesNotExist",
    ("move", "lock"): "they deadlock",
    ("move", "sorted"): "",
    ("buy", "lock"): "they deadlock",
    ("sign", "atomic"): "a transaction that never commits",
    ("sign", "on_commit"): "",
    ("sell", "lock"): "",
}
"""A part of the failure for each function and fix. It is empty if the fix is correct."""


@pytest.fixture(scope="module")
def farm(tmp_path_factory):
    return Project(shutil.copytree(PROJECTS / "django_wrong_fixes", tmp_path_factory.mktemp("farm") / "project"))


@pytest.fixture(scope="module")
def errors(farm):
    """The worst error of each function."""
    findings = farm.run("-k", "none or stock_up", "--fencepost-pairs=0").report["findings"]
    return {each["key"]["place"].partition("::")[2]: each for each in reversed(findings) if each["harmful"]}


def source_for(farm, error, fix):
    return (farm.directory / error["regression_test"]).read_text().replace("[none]", f"[{fix}]")


def test_the_advice_fits_the_case(errors):
    advice = {function: error["help"] for function, error in errors.items()}
    assert not any("F()" in text for text in advice.values())  # that lets two requests pass a check
    assert re.fullmatch(
        r"at farm/views.py:\d+, add `.select_for_update\(\)` after `barns\(...\)`; .* passed", advice["take"]
    )
    assert "in the order of their keys" in advice["move"]
    assert "lock farm_barn before farm_till everywhere" in advice["buy"]
    assert "call `send mail` only after that block, or from transaction.on_commit()" in advice["sign"]
    assert "self.refresh_from_db(from_queryset=Barn.objects.select_for_update())" in advice["Barn.stock_up"]


def test_only_the_correct_fixes_pass(farm, errors):
    for function, fix in ATTEMPTS:
        source = re.sub(r"def test_\w+", f"def test_{function}_{fix}", source_for(farm, errors[function], fix))
        (farm.directory / f"test_attempt_{function}_{fix}.py").write_text(source)
    farm.run_plain("-k", "test_attempt_", "--junitxml=outcomes.xml")
    found = outcomes(farm.directory / "outcomes.xml")
    for (function, fix), failure in ATTEMPTS.items():
        message = found[f"test_{function}_{fix}"]
        assert failure in message if failure else not message


def test_an_error_that_is_not_known_passes_once_it_is_accepted(farm, errors, project):
    later = project("django_wrong_fixes")
    source = source_for(farm, errors["sell"], "lock").replace('"race on farm_till"', '"race on another table"')
    (later.directory / "test_regression_sell.py").write_text(source)
    assert 'add "race on farm_till" to examine(known=[...])' in later.run_plain("test_regression_sell.py").stdout
    later.run("test_farm.py::test_sell[none]", "--fencepost-accept")
    assert later.run_regression_tests() == ([], 1)
