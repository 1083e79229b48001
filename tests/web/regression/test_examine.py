"""``examine()`` weighs an obstacle as the plugin does."""

from types import SimpleNamespace

import pytest

import fencepost
from fencepost.web.data.obstacles import Blocked, FailsAlone
from fencepost.web.regression.fixture import ReplayFixture
from tests.web.reporting.samples import examined, report_of, results_of


def examine_with(obstacle):
    endpoint = examined()
    endpoint.add_obstacle(obstacle)
    fixture = ReplayFixture([SimpleNamespace(test="test_pay")], None, lambda results: report_of(results).acceptance)
    fixture._reexamine = lambda: results_of(endpoints={"POST /pay": endpoint})
    fixture.examine()


def test_a_gap_is_inconclusive():
    with pytest.raises(fencepost.Inconclusive, match=r"POST /pay fails; fix that.*--fencepost-accept"):
        examine_with(FailsAlone("fails"))


def test_an_obstacle_in_one_scenario_of_an_examined_write_only_warns():
    with pytest.warns(fencepost.RaceWarning, match="POST /pay uses the network"):
        examine_with(Blocked("uses the network"))
