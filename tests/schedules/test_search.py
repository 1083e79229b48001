import itertools
import math
import random
import uuid
from collections import Counter
from functools import partial

import pytest

from fencepost.schedules.bounding import PreemptionBounding
from fencepost.schedules.executions import Diverged
from fencepost.schedules.independence import Independence
from fencepost.schedules.search import Search, learning, simplest
from fencepost.schedules.strategies import replay, sampled
from tests.schedules.memory import Memory, increment, random_program
from tests.storage.brute_force import every_schedule


@pytest.fixture
def memory():
    return Memory()


def observe(memory, execution):
    results = tuple((outcome.value, type(outcome.error)) for outcome in execution.outcomes.values())
    values = frozenset(item for item in memory.values.items() if item[1])
    return results, values, frozenset(memory.rows), bool(execution.deadlocked)


@pytest.mark.slow
@pytest.mark.parametrize("first_seed", range(0, 100, 50))
def test_no_search_loses_an_outcome_of_brute_force(memory, first_seed):
    for seed in range(first_seed, first_seed + 50):
        with memory.running(*random_program(memory, seed)) as run:
            fewest_preemptions = {}
            for execution in every_schedule(run):
                outcome = observe(memory, execution)
                fewest_preemptions[outcome] = min(execution.preemptions, fewest_preemptions.get(outcome, math.inf))

            independence = Independence()
            search = Search(run, independence, budget=10_000)
            assert {observe(memory, execution) for execution in search} == fewest_preemptions.keys(), seed
            assert search.coverage.complete

            for bound in (0, 1, None):
                bounding = PreemptionBounding(learning(run, independence), independence, bound)
                expected = {key for key, count in fewest_preemptions.items() if bound is None or count <= bound}
                assert {observe(memory, execution) for execution in bounding} == expected, (seed, bound)


def test_independent_actors_need_one_schedule(memory):
    with memory.running(partial(increment, memory, "x"), partial(increment, memory, "y")) as run:
        search = Search(run, Independence(), budget=100)
        assert len(list(search)) == search.coverage.schedules == 1


def test_without_reduction_every_schedule_runs_once(memory):
    with memory.running(partial(increment, memory, "x"), partial(increment, memory, "y")) as run:
        schedules = [execution.schedule for execution in Search(run, Independence(reduces=False), budget=100)]
    assert len(schedules) == len(set(schedules)) == math.comb(4, 2)


def test_the_order_of_inserts_is_explored_only_if_it_is_read(memory):
    actors = [partial(memory.insert, 1), partial(memory.insert, 2)]
    with memory.running(*actors) as run:
        assert len(list(Search(run, Independence(), budget=100))) == 1
        assert len(list(Search(run, Independence(order_is_read=True), budget=100))) == 2


def test_a_random_key_does_not_keep_an_actor_asleep(memory):
    def publish():
        token = uuid.uuid4().hex
        memory.put("token", token)
        memory.put(token, 1)

    def follow():
        token = memory.get("token")
        return token and (memory.get(token), memory.get(token))

    with memory.running(publish, follow) as run:
        results = {execution.outcomes[1].value for execution in Search(run, Independence(), budget=100)}
    assert results == {0, (0, 0), (0, 1), (1, 1)}


def test_a_search_that_exceeds_its_budget_reports_the_bound_that_it_completed(memory):
    def write_five_times():
        for value in range(5):
            memory.put("x", value)
            memory.get(f"other {value}")

    with memory.running(write_five_times, write_five_times) as run:
        search = Search(run, Independence(), budget=40)
        executions = list(search)
    assert (search.coverage.complete, search.coverage.preemption_bound) == (False, 1)
    assert len(executions) == search.coverage.schedules == 40


def test_actors_that_do_not_repeat_themselves_are_refused(memory):
    runs = itertools.count()

    def fickle():
        if next(runs) % 2:
            memory.get("x")
        else:
            memory.put("x", 1)
        memory.put("x", 2)

    with memory.running(fickle, partial(increment, memory)) as run, pytest.raises(Diverged, match="'get x' of actor A"):
        list(Search(run, Independence(), budget=100))


def test_a_failure_shrinks_to_the_fewest_preemptions(memory):
    def increment_twice():
        increment(memory)
        increment(memory)

    with memory.running(increment_twice, increment_twice) as run:
        failing = run(replay((0, 1) * 4))
        assert failing.preemptions == 6
        shrunk = simplest(run, Independence(), failing, fails=lambda _: memory.values["x"] != 4)
        assert shrunk.preemptions == 1
        run(replay(shrunk.schedule))
        assert memory.values["x"] != 4


def test_sampling_reaches_every_schedule_of_a_small_program(memory):
    generator = random.Random(0)
    with memory.running(partial(increment, memory), partial(increment, memory)) as run:
        assert len({run(sampled(generator, 0.5)).schedule for _ in range(100)}) == math.comb(4, 2)


def test_equal_actors_lose_no_outcome_but_its_mirror_image(memory):
    def outcome(execution):
        results, *state = observe(memory, execution)
        return frozenset(Counter(results).items()), *state

    saved = 0
    for seed in range(80):
        function = random_program(memory, seed)[0]
        with memory.running(function) as run:
            alone = run(replay(()))
        with memory.running(function, function) as run:
            expected = {outcome(execution) for execution in every_schedule(run)}
            plain = Search(run, Independence(), budget=10_000)
            halved = Search(run, Independence(), budget=10_000, each_alone=alone)
            assert {outcome(execution) for execution in plain} == expected, seed
            assert {outcome(execution) for execution in halved} == expected, seed
            assert halved.coverage.complete
            saved += plain.coverage.schedules - halved.coverage.schedules
    assert saved > 80
