"""``clock`` warns of what a change of the clock breaks, and of nothing that merely follows the clock."""

from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from fencepost.gate.runner import Check, Runner, Status
from fencepost.gate.techniques.clock.changes import ZONES
from fencepost.gate.techniques.clock.technique import STEP_BACK, TIMELESS_CALLS
from fencepost.gate.violations.timeline import ClockChange
from tests.check_files import write_check_file
from tests.gate.techniques.support import INBOX


def check(part):
    return Check("clock", part, effort=0.1)


@pytest.mark.slow
def test_code_that_reads_no_clock_passes_without_a_clock_change(tmp_path):
    with Runner(write_check_file(tmp_path, INBOX)) as runner:
        result = runner.run(check(STEP_BACK))
    assert (result.status, list(result.stats)) == (Status.PASSED, [TIMELESS_CALLS])


@pytest.mark.parametrize("zone", ZONES, ids=lambda zone: zone.name)
def test_each_zone_changes_at_the_listed_instants_and_not_at_those_of_the_controls(zone):
    def jump(plan):
        before, after = (datetime.fromtimestamp(plan.instant + offset, ZoneInfo(zone.name)) for offset in (-1, 0))
        return after.utcoffset() - before.utcoffset()

    for plan in zone.plans:
        assert jump(plan) == timedelta(hours=1 if plan.change is ClockChange.DST_BEGINS else -1)
        assert [jump(control) for control in plan.controls] == [timedelta(0), timedelta(0)]
