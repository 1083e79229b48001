"""A narrowed run passes only if it has examined each affected request that writes, whatever its passes have done."""

from dataclasses import replace

import pytest

from fencepost.web.data.jobs import ResultsOfTest, Sightings
from fencepost.web.data.options import Options
from fencepost.web.data.results import Edits, Results
from fencepost.web.service.accounting import NOT_SUBMITTED, UNREPEATABLE
from fencepost.web.service.backlog import NOT_REACHED
from fencepost.web.service.coordinator import Coordinator
from tests.web.reporting.samples import report_of
from tests.web.service.support import drain, obstacles, submit, unit

PAY = unit("pay", "w", is_affected=True)
VISIT = unit("visit", "v")


def coordinator_after(*units):
    coordinator = Coordinator(Options())
    for each in units:
        tell(coordinator, each.test, units=[each], unaffected={VISIT.endpoint})
    return coordinator


def tell(coordinator, test, *, is_rerun=False, **edits):
    coordinator.add_results(ResultsOfTest(test, Results(edits=Edits(**edits)), is_rerun))


def final_results(coordinator):
    coordinator.note_end_of_tests()
    drain(coordinator)
    return coordinator.results()


def test_a_request_that_no_pass_has_recorded_fails_the_run():
    coordinator = coordinator_after(PAY, VISIT)
    assert obstacles(coordinator.results()) == {PAY.endpoint: [NOT_REACHED]}
    assert report_of(coordinator.results()).status.exit_status == 2
    assert obstacles(final_results(coordinator)) == {PAY.endpoint: [UNREPEATABLE]}
    assert report_of(coordinator.results()).status.exit_status == 2


def test_a_request_is_not_forgotten_if_its_test_runs_again_without_it():
    coordinator = coordinator_after(PAY, VISIT)
    tell(coordinator, PAY.test, is_rerun=True)
    assert obstacles(final_results(coordinator)) == {PAY.endpoint: [UNREPEATABLE]}


@pytest.mark.parametrize(("is_recorded", "expected"), [(False, {VISIT.endpoint: [UNREPEATABLE]}), (True, {})])
def test_a_late_reason_for_all_applies_to_what_was_only_traced(is_recorded, expected):
    coordinator = coordinator_after(replace(VISIT, is_recorded=is_recorded))
    tell(coordinator, "later", reasons_for_all={"menu.txt has changed"})
    assert obstacles(final_results(coordinator)) == expected


@pytest.mark.parametrize(
    ("job", "expected"), [(None, {PAY.endpoint: [NOT_SUBMITTED]}), (PAY.endpoint, {}), ("twin", {})]
)
def test_a_recorded_request_needs_a_job_with_its_path(job, expected):
    coordinator = coordinator_after(PAY, VISIT)
    tell(coordinator, PAY.test, is_rerun=True, units=[replace(PAY, is_recorded=True)])
    if job:
        submit(coordinator, job, features=[PAY.path])
    assert obstacles(final_results(coordinator)) == expected


@pytest.mark.parametrize(("tests", "quote"), [("other pay pay", "1"), ("other another", "0"), ("", "")])
def test_the_first_failure_of_a_later_pass_is_quoted_and_preferably_that_of_the_own_test(tests, quote):
    coordinator = coordinator_after(PAY)
    for number, test in enumerate(tests.split()):
        tell(coordinator, "", later_failures={test: str(number)})
    assert [each.detail for each in final_results(coordinator).endpoints[PAY.endpoint].obstacles] == [quote]


def test_each_process_learns_what_the_others_have_seen():
    coordinator = Coordinator(Options())
    coordinator.add_sightings(Sightings("first"))
    coordinator.add_sightings(Sightings("second", {"schema": "schema.sql"}))
    assert coordinator.add_sightings(Sightings()) == Sightings("first", {"schema": "schema.sql"})
