"""Checks that a narrowed run has examined each affected request that writes.

The check rests only on what the tests have reported and on the jobs that have arrived. So it holds whichever process
has decided on the passes, and whether or not a later pass has run.

Invariants
----------
- Each such request was recorded, or its endpoint has an obstacle that fails the run.
- Its endpoint was examined or has an obstacle, or a job that stands in for it has taken the same path.
"""

from collections.abc import Mapping, Sequence

from fencepost.web.data.obstacles import InternalFailure, Unreached, Unrepeatable
from fencepost.web.data.results import EndpointResult, Results
from fencepost.web.data.traced import TracedUnit
from fencepost.web.service.backlog import NOT_REACHED
from fencepost.web.service.deduplication import Deduplicator
from fencepost.web.service.reruns import unrepeated

UNREPEATABLE = "has a test that fails when it runs a second time, or does not repeat its request"
NOT_SUBMITTED = "has a request that was recorded, but never handed over for its examination"


def report_unrecorded(wanted: Sequence[TracedUnit], results: Results, *, have_tests_ended: bool) -> None:
    """Add an obstacle for each of the ``wanted`` units of the first pass that no pass has recorded."""
    missing = unrepeated(wanted, results.edits.units)
    unrepeatable = Unrepeatable(UNREPEATABLE)
    unrepeatable.detail = _first_failure(missing, results.edits.later_failures)
    for unit in missing:
        results.endpoint(unit.endpoint).add_obstacle(unrepeatable if have_tests_ended else Unreached(NOT_REACHED))


def report_unsubmitted(results: Results, jobs: Deduplicator) -> None:
    """Add an obstacle for each recorded and affected unit that writes, but of which the service has seen nothing."""
    for unit in results.edits.affected_writers:
        endpoint = results.endpoints.get(unit.endpoint) or EndpointResult()
        is_accounted_for = endpoint.is_examined or endpoint.obstacles or jobs.is_known(frozenset({unit.path}))
        if unit.is_recorded and not is_accounted_for:
            results.endpoint(unit.endpoint).add_obstacle(InternalFailure(NOT_SUBMITTED))


def _first_failure(missing: Sequence[TracedUnit], failures: Mapping[str, str]) -> str:
    """Return the first failure among the tests of some units, or else the first of all. It may be empty."""
    tests = {unit.test for unit in missing}
    own = [failure for test, failure in failures.items() if test in tests]
    return next(iter(own or failures.values()), "")
