"""The schedules that go first, and those that need not run again."""

import pytest

from fencepost.schedules.independence import Independence
from fencepost.schedules.recall import Recall
from fencepost.schedules.search import Search, learning
from fencepost.schedules.strategies import serial
from fencepost.schedules.windows import Promise, find_windows, through_windows
from tests.schedules.memory import Memory, increment, random_program


@pytest.fixture
def memory():
    return Memory()


def windows_of(run, *orders, ignored=()):
    independence = Independence()
    run = learning(run, independence)
    executions = [run(serial(order)) for order in orders for _ in range(2)][::2]
    return find_windows(executions, independence, ignored)


def test_one_schedule_finds_the_lost_update_of_a_long_actor(memory):
    def function():
        for number in range(50):
            memory.get(f"setting {number}")
        value = memory.get("x")
        memory.get("setting")
        memory.put("x", value + 1)
        for _ in range(5):
            memory.get("x")

    with memory.running(function, function) as run:
        windows = windows_of(run, (0, 1))
        assert [memory.values["x"] for _ in through_windows(run, windows)] == [1]
        assert windows_of(run, (0, 1), ignored={"register"}) == []


def test_the_first_write_after_a_read_goes_first_and_a_loop_counts_once(memory):
    def function():
        memory.get("a")
        memory.put("a", 1)
        memory.put("b", 1)
        memory.get("b")
        for key in "cde":
            memory.put(key, memory.get(key))

    with memory.running(function, function) as run:
        found = [(window.promise, window.steps) for window in windows_of(run, (0, 1))]
    assert found == [
        (Promise.WRITE_AFTER_READ, 1),
        (Promise.WRITE_AFTER_READ, 5),
        (Promise.LATER_WRITE, 2),
        (Promise.READ_BACK, 3),
        (Promise.READ_BACK, 6),
    ]


def test_an_actor_is_also_interrupted_between_two_reads(memory):
    def function():
        if not memory.get("paid"):
            balance = memory.get("x")
            memory.put("paid", 1)
            memory.put("x", balance + 1)

    with memory.running(function, function) as run:
        windows = windows_of(run, (0, 1))
        balances = [memory.values["x"] for _ in through_windows(run, windows)]
    assert (windows[-1].promise, balances) == (Promise.SECOND_READ, [1, 1, 2])


def test_an_actor_is_interrupted_between_two_writes_that_the_other_makes_in_the_opposite_order(memory):
    def writing(*keys):
        def function():
            for key in keys:
                memory.put(key, 1)

        return function

    with memory.running(writing("a", "b", "a"), writing("b", "a")) as run:
        found = {(window.promise, window.actor, window.steps) for window in windows_of(run, (0, 1), (1, 0))}
    assert found == {(Promise.SECOND_LOCK, 0, 1)}  # the other actor is at the same line
    with memory.running(writing("a", "b", "a"), writing("a", "b")) as run:
        assert windows_of(run, (0, 1), (1, 0)) == []


def test_each_of_two_different_actors_is_interrupted(memory):
    def on_call(own, other):
        if not memory.get(other):
            memory.put(own, 1)

    def alice():
        on_call("a", "b")

    def bob():
        on_call("b", "a")

    with memory.running(alice, bob) as run:
        windows = windows_of(run, (0, 1), (1, 0))
        assert [window.actor for window in windows] == [0, 1]
        assert [memory.values["a"] + memory.values["b"] for _ in through_windows(run, windows)] == [2, 2]


def test_a_lock_costs_one_schedule_and_hides_no_window_after_it(memory):
    def function():
        with memory.locked("m"):
            increment(memory, "a")
            increment(memory, "b")
            increment(memory, "c")
        increment(memory, "x")

    with memory.running(function, function) as run:
        windows = [window for window in windows_of(run, (0, 1)) if window.promise is Promise.WRITE_AFTER_READ]
        assert len(windows) == 4
        assert [memory.values["x"] for _ in through_windows(run, windows)] == [2, 1]


def test_both_actors_get_past_a_lock_that_is_read_and_then_set(memory):
    def function():
        if not memory.get("busy"):
            memory.put("busy", 1)
            increment(memory)
            memory.put("busy", 0)
            return True
        return False

    with memory.running(function, function) as run:
        outcomes = [
            (sum(outcome.value for outcome in execution.outcomes.values()), memory.values["x"])
            for execution in through_windows(run, windows_of(run, (0, 1)))
        ]
    assert outcomes[:3] == [(2, 2), (1, 1), (2, 1)]


def test_a_search_is_the_same_if_it_recalls_what_has_run(memory):
    saved = 0
    for seed in range(60):
        executed = []
        with memory.running(*random_program(memory, seed)) as run:

            def run_and_note(choose, executed=executed, run=run):
                execution = run(choose)
                executed.append(execution.schedule)
                return execution

            run_once = Recall().around(run_and_note)
            independence = Independence()
            list(Search(run, independence, budget=8))  # now it knows which values are stable
            expected = [execution.schedule for execution in Search(run, independence, budget=8)]
            assert [execution.schedule for execution in Search(run_once, independence, budget=8)] == expected, seed
        assert len(executed) == len(set(executed)), seed
        saved += len(expected) - len(executed)
    assert saved > 0
