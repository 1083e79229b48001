"""The advice on an obstacle leads to nothing that Fencepost then refuses."""

import re

import pytest

from fencepost.web.data.obstacles import Aborted, Blocked
from fencepost.web.data.results import Results
from fencepost.web.data.rules import Rule
from tests.web.reporting.samples import KINDS, blocked, report_of, text_of


@pytest.mark.parametrize("kind", KINDS)
def test_a_run_that_has_examined_nothing_does_not_offer_to_accept_that(kind):
    assert "accept" not in text_of(report_of(Results(1, {"PUT /a": blocked(kind("stumbles"))})))


@pytest.mark.parametrize("advice", [Blocked.remedy, Rule.MOCKED_EFFECT.description])
def test_only_a_python_function_is_to_be_listed_as_an_effect(advice):
    assert re.search(r"Python function.* fencepost_effects", advice)


def test_the_number_of_processes_is_not_to_be_lowered_to_zero():
    assert Aborted.remedy.endswith("--fencepost-processes=1")
