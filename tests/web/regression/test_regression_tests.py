"""The fixture ``fencepost_replay``, and the source of a regression test. ``test_demos`` runs generated tests."""

import ast
from types import SimpleNamespace
from unittest import mock

import pytest

from fencepost.web.data.options import Options
from fencepost.web.data.recordings import OrmName, RecordedUnit, Snapshot
from fencepost.web.data.results import Results
from fencepost.web.data.rules import Rule
from fencepost.web.explanation.regression_tests.probes import Probe
from fencepost.web.explanation.regression_tests.source import Source
from fencepost.web.explanation.regression_tests.writer import RegressionTestWriter
from tests.web.regression.support import finding, outcomes

BUYING = "checks/sales/test_sales.py::Buying::test_needs_a_login"


@pytest.mark.slow
def test_a_regression_test_passes_only_if_its_requests_have_raced(project):
    kiosk = project("django_kiosk")
    kiosk.run_plain("checks/races", "--strict-markers", "--junitxml=outcomes.xml")
    found = outcomes(kiosk.directory / "outcomes.xml")

    assert found.pop("test_crash_with_production_settings") == ""
    assert found.pop("test_last_item") == ""
    expected = {
        "test_crash": "RaceFound: error[failed-recovery]: the outcome is incorrect if the server crashes",
        "test_replay_gives_up": "Inconclusive: POST /restock starts",
        "test_other_status": f"Inconclusive: POST /buy responds 200 in {BUYING}, not 201",
        "test_refused_request": f"is not among the writing requests of {BUYING}: POST /buy (ordinal=2)",
        "test_original_fails": "ValueError: the original is broken",
        "test_original_is_skipped": "skipped: checks/sales/test_sales.py::test_is_skipped is skipped: not today",
        "test_original_is_renamed": "Inconclusive: there is no test checks/sales/test_sales.py::test_old_name",
        "test_file_is_gone": "Inconclusive: there is no test checks/test_gone.py::test_buy",
        "test_no_marker": "Inconclusive: name the test that makes the requests",
    }
    assert found.keys() == expected.keys()
    for name, message in expected.items():
        assert message in found[name]
    assert not (kiosk.directory / "conflicts").exists()


@pytest.mark.parametrize("text", ['"""', "\\", "a'\nb", "{x}", "<int:pk>", "größe", "class", "2fa", "check", "x" * 200])
def test_any_name_gives_a_valid_module(text):
    endpoint = f"POST /{text}"
    recording = RecordedUnit(endpoint=endpoint, test="", code="200", orm=OrmName.DJANGO, snapshot=Snapshot({}))
    source = Source(finding(endpoint), {})
    names = [source.add_request(recording), source.add_request(recording), source.add_probe(Probe(text, text))]
    nodes = list(ast.walk(ast.parse(source.text())))
    assert len({"check", *names}) == 4
    assert {node.id for node in nodes if isinstance(node, ast.Name)} >= set(names)
    constants = {node.value for node in nodes if isinstance(node, ast.Constant)}
    assert constants >= {text, endpoint, f"test_shop.py::test_buy[{endpoint}]"}


def test_a_secret_setting_is_only_named():
    source = Source(finding(), {"ATOMIC_REQUESTS": True, "STRIPE_KEY": "sk_live"})
    source.add("pass")
    text = source.text()
    assert 'settings={"ATOMIC_REQUESTS": True}' in text
    assert "STRIPE_KEY" in text
    assert "sk_live" not in text


def test_a_note_costs_nothing():
    copy, crash = mock.Mock(), mock.Mock()
    note = finding(rule=Rule.NO_EVIDENCE)
    assert RegressionTestWriter(copy, Options(), Results()).for_crash(note, crash) is note
    assert copy.mock_calls == crash.mock_calls == []


def test_a_finding_is_kept_if_its_test_cannot_be_written():
    results = Results()
    crash = SimpleNamespace(run=mock.Mock())  # it lacks everything else
    assert RegressionTestWriter(mock.Mock(), Options(), results).for_crash(finding(), crash) == finding()
    (caveat,) = results.caveats
    assert caveat.startswith("a finding at POST /buy has no regression test, because writing that test has failed")
    crash.run.testbed.seed.restore.assert_called_once()
