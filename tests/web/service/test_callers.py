"""A function that a test calls directly is left to its callers."""

from types import SimpleNamespace
from unittest import mock

import pytest

from fencepost.web.data.findings import Scenario
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.results import EndpointResult, Results
from fencepost.web.data.units import FunctionName
from fencepost.web.recording.candidates import Candidate, submit_new
from fencepost.web.service.callers import leave_to_callers


@pytest.mark.unit
@pytest.mark.parametrize(
    ("calls", "found", "kept"),
    [
        pytest.param("", "f", "f", id="no caller"),
        pytest.param("ff", "f", "f", id="itself"),
        pytest.param("gf", "f fg fh", "", id="a safe caller, also in pairs"),
        pytest.param("gf", "f g", "f g", id="an unsafe caller"),
        pytest.param("gf fg", "f g", "f g", id="each other"),
        pytest.param("gf hf", "f h", "h", id="one of each"),
        pytest.param("hg hf gf", "f g", "", id="a lock further out"),
    ],
)
def test_a_caller_vouches_only_if_it_has_passed(calls, found, kept):
    functions = {name: FunctionName("app.py", name) for name in "fgh"}
    results = Results(
        endpoints={name: EndpointResult(examined_requests=1, discovered=each) for name, each in functions.items()},
        calls={(caller, functions[callee]) for caller, callee in calls.split()},
        findings=[
            SimpleNamespace(endpoints=names, subject="t", scenario=Scenario.PAIR, is_harmful=True)
            for names in found.split()
        ],
    )
    leave_to_callers(results)
    assert [finding.endpoints for finding in results.findings] == kept.split()


@pytest.mark.unit
@pytest.mark.parametrize("is_discovered", [False, True])
def test_a_function_that_no_edit_affects_is_no_partner(is_discovered):
    recording = RecordedUnit(endpoint="f", test="t", code="", orm=None, snapshot=None, is_discovered=is_discovered)
    candidate = Candidate(recording, frozenset("w"), None, mock.Mock(), is_of_fixture=False, is_repeat=False)
    service = mock.Mock()
    submit_new([candidate], service, with_surveys=False, is_affected=False)
    assert service.ask.called is not is_discovered
