"""Together, the shards find what one run finds."""

import json

import pytest

from fencepost.base.errors import ConfigError
from fencepost.web.data.obstacles import Aborted, Blocked
from fencepost.web.data.options import Options
from fencepost.web.data.results import Results
from fencepost.web.data.shards import Shard
from fencepost.web.service.shares import keep_share
from tests.web.reporting.samples import blocked, examined
from tests.web.service.support import run_suite

SHARDS = [Shard(number, 3) for number in (1, 2, 3)]


@pytest.mark.parametrize("text", ["", "2", "0/4", "5/4", "1/0", "-1/4", "1/2/3", "one/two"])
def test_an_invalid_shard_is_refused(text):
    with pytest.raises(ConfigError, match="expected K/N"):
        Shard.parse(text)


@pytest.mark.parametrize("seed", range(10))
def test_each_pair_of_a_whole_run_is_raced_or_counted_by_one_shard(seed):
    pairs, results = run_suite(seed, Options())
    shares = [run_suite(seed, Options(shard=shard)) for shard in SHARDS]
    assert sorted(pair for raced, _ in shares for pair in raced) == sorted(pairs)
    assert sorted(pair for _, each in shares for pair in each.pairs.left_out) == sorted(results.pairs.left_out)


def test_a_shard_keeps_the_obstacles_that_the_owner_may_not_meet():
    shard = next(each for each in SHARDS if not each.owns("POST /buy"))
    everywhere, in_pair, killed = Blocked("everywhere"), Blocked("in a pair"), Aborted("killed")
    results = Results(endpoints={"POST /buy": examined(everywhere, in_pair, killed)})
    keep_share(results, shard, [Results(endpoints={"POST /buy": blocked(in_pair)})])
    assert results.endpoints["POST /buy"].obstacles == [in_pair, killed]


def findings_of(*outcomes):
    names = ("key", "symptom", "rule", "scenario", "endpoints", "test")
    return sorted(json.dumps([each[name] for name in names]) for one in outcomes for each in one.report["findings"])


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", ["django_pairs", "django_direct"])
def test_the_shards_have_the_findings_of_one_run_and_leave_its_entries_alone(name, project):
    suite = project(name)
    whole = suite.run("--fencepost-accept")
    accepted = (suite.directory / "fencepost-accepted.toml").read_text()
    shards = [suite.run(f"--fencepost-shard={number}/2", "--fencepost-accept") for number in (1, 2)]
    assert findings_of(*shards) == findings_of(whole)
    assert sorted(endpoint for each in shards for endpoint in each.examined) == sorted(whole.examined)
    assert [(each.exit_status, each.report["stale"]) for each in shards] == [(0, [])] * 2
    assert (suite.directory / "fencepost-accepted.toml").read_text() == accepted


@pytest.mark.slow
def test_only_the_shard_with_the_bug_fails_and_an_empty_share_passes(project):
    counter = project("flask_counter")
    outcomes = [counter.run("-k", "counting", f"--fencepost-shard={number}/2") for number in (1, 2)]
    empty, owner = sorted(outcomes, key=lambda each: each.exit_status)
    assert (empty.exit_status, empty.report["shard"]["elsewhere"]) == (0, ["POST /count"])
    assert (owner.exit_status, owner.examined) == (1, {"POST /count"})
    assert "the other shards have 1 endpoint" in empty.summary
