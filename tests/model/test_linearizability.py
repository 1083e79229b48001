"""The linearizability checker, on examples and against a brute-force search."""

import random
from dataclasses import replace
from itertools import product
from math import inf

import pytest

from fencepost.model.base import LOCKED, Call
from fencepost.model.comparison import same_result
from fencepost.model.history import INDETERMINATE, Operation, in_sequence, overlapping
from fencepost.model.linearizability import (
    ANYTHING,
    Undecided,
    final_states,
    is_linearizable,
    shortest_failing_prefix,
)
from fencepost.model.queries import steps
from fencepost.model.registers import FAILED, Register
from tests.model.counter import ADD, READ, TWICE, Counter, Dice

REGISTER = Register()

MAX_LENGTH_WITH_LOST_RESULTS = 20
"""In a longer history, indeterminate operations make the brute-force search too slow."""


def after_sequence(*operations):
    return final_states(Counter(), in_sequence(operations))


def after_race(*operations):
    return final_states(Counter(), overlapping(operations))


def timed(call, result, start, end=inf):
    return Operation(call, result, start=start, end=end, contended=True)


class TestFinalStates:
    def test_correct_results_lead_to_the_next_state(self):
        assert after_sequence(Operation(ADD, 1), Operation(READ, 1)) == {1}
        assert after_race(Operation(ADD, 1), Operation(READ, 1)) == {1}

    def test_a_wrong_result_leads_to_no_state(self):
        assert after_sequence(Operation(ADD, 2)) == set()

    def test_a_history_may_start_in_any_of_several_states(self):
        assert final_states(Counter(), [], {1, 2}) == {1, 2}
        assert final_states(Counter(), [Operation(ADD, 3)], {1, 2}) == {3}
        assert final_states(Counter(), [Operation(ADD, 1)], set()) == set()

    def test_only_overlapping_operations_may_be_reordered(self):
        assert after_race(Operation(READ, 1), Operation(ADD, 1)) == {1}
        assert after_race(Operation(ADD, 2), Operation(ADD, 1)) == {2}
        assert after_sequence(Operation(ADD, 2), Operation(ADD, 1)) == set()

    def test_the_calls_of_a_second_client_keep_their_order(self):
        assert after_race(Operation(ADD, 1, client=1), Operation(ADD, 3, client=1), Operation(ADD, 2)) == {3}
        assert after_race(Operation(ADD, 3, client=1), Operation(ADD, 1, client=1), Operation(ADD, 2)) == set()
        assert after_race(Operation(ADD, 3, client=1), Operation(ADD, 1, client=2), Operation(ADD, 2)) == {3}

    @pytest.mark.parametrize("results", list(product((1, 2, 3), repeat=3)))
    def test_three_overlapping_increments_return_three_different_values(self, results):
        states = after_race(*(Operation(ADD, result) for result in results))
        assert bool(states) == (sorted(results) == [1, 2, 3])

    def test_an_indeterminate_operation_may_or_may_not_take_effect(self):
        assert after_sequence(Operation(ADD, INDETERMINATE)) == {0, 1}
        assert after_sequence(Operation(TWICE, INDETERMINATE)) == {0, 1, 2}

    def test_an_indeterminate_operation_cannot_take_effect_after_its_end(self):
        reads = [timed(READ, 0, 2, 3), timed(READ, 1, 4, 5)]
        assert final_states(Counter(), [timed(ADD, INDETERMINATE, 0, 1), *reads]) == set()
        assert final_states(Counter(), [timed(ADD, INDETERMINATE, 0, inf), *reads]) == {1}

    def test_a_lock_error_is_excused_only_under_contention(self):
        assert after_sequence(Operation(ADD, LOCKED)) == set()
        assert after_sequence(Operation(ADD, LOCKED, contended=True)) == {0}
        assert after_sequence(Operation(TWICE, LOCKED, contended=True)) == {0, 1}

    def test_the_steps_of_beside_are_allowed_only_under_contention(self):
        class Stale(Counter):
            def beside(self, state, call):
                return [(state, state - 1)] if call == READ else []

        assert final_states(Stale(), [Operation(READ, 0)], {1}) == set()
        assert final_states(Stale(), [Operation(READ, 0, contended=True)], {1}) == {1}

    def test_a_model_may_allow_several_steps(self):
        assert final_states(Dice(), overlapping([Operation(ADD, 2), Operation(ADD, 3)])) == {3}
        assert final_states(Dice(), [Operation(ADD, INDETERMINATE)]) == {0, 1, 2}
        assert final_states(Dice(), [Operation(ADD, 3)]) == set()


class TestSeveralCommits:
    def test_an_overlapping_operation_may_read_between_two_commits(self):
        assert after_race(Operation(TWICE, "done"), Operation(READ, 1)) == {2}
        assert after_race(Operation(TWICE, "done"), Operation(READ, 3)) == set()

    def test_a_later_operation_cannot_read_between_two_commits(self):
        assert after_sequence(Operation(TWICE, "done"), Operation(READ, 1)) == set()
        assert after_race(Operation(TWICE, "done", 1), Operation(READ, 1, 1), Operation(READ, 0)) == set()

    def test_a_write_between_two_commits_is_a_race(self):
        assert after_race(Operation(TWICE, "done"), Operation(ADD, 2)) == set()
        assert after_race(Operation(TWICE, "done"), Operation(ADD, 3)) == {3}

    def test_a_write_between_the_commits_of_a_killed_call_leads_to_anything(self):
        assert after_race(Operation(TWICE, INDETERMINATE), Operation(ADD, 2)) == {ANYTHING}
        assert after_race(Operation(TWICE, INDETERMINATE), Operation(ADD, 4)) == set()

    def test_a_call_that_the_model_splits_continues_after_a_write(self):
        class Split(Counter):
            def _splits(self, state, call):
                return [(state + 1, Call("_again"))] if call == TWICE else []

            def _again(self, state):
                return state + 1, "done"

        assert final_states(Split(), overlapping([Operation(TWICE, "done"), Operation(ADD, 2)])) == {3}
        assert final_states(Split(), overlapping([Operation(TWICE, "done"), Operation(ADD, 4)])) == set()
        assert final_states(Split(), overlapping([Operation(TWICE, "other"), Operation(ADD, 2)])) == set()
        late_read = [timed(TWICE, "done", 0, 2), timed(ADD, 2, 1, 4), timed(READ, 2, 3, 4)]
        assert final_states(Split(), late_read) == set()

    def test_nothing_contradicts_anything(self):
        assert final_states(Counter(), [Operation(READ, 99)], {ANYTHING}) == {ANYTHING}

    def test_an_operation_without_an_end_may_be_seen_after_each_commit(self):
        history = [timed(TWICE, INDETERMINATE, 0), timed(READ, 1, 1, 2), timed(READ, 2, 3, 4)]
        assert is_linearizable(Counter(), history)

    def test_a_history_is_undecided_only_if_it_needs_a_write_between_two_commits(self):
        assert is_linearizable(Counter(), overlapping([Operation(TWICE, "done"), Operation(ADD, 3)]))
        with pytest.raises(Undecided, match="does not define what a call does"):
            is_linearizable(Counter(), overlapping([Operation(TWICE, "done"), Operation(ADD, 2)]))


class TestShortestFailingPrefix:
    def test_the_prefix_ends_with_the_first_wrong_result(self):
        writes = [timed(Call("write", (value,)), value, 2 * value, 2 * value + 1) for value in range(1, 9)]
        stale_read = timed(READ, 3, 9.5, 12)
        assert shortest_failing_prefix(REGISTER, [*writes, timed(READ, 8, 20, 21)]) is None
        assert shortest_failing_prefix(REGISTER, [*writes, stale_read]) == [
            *writes[:5],
            replace(writes[5], result=INDETERMINATE, end=inf),
            stale_read,
        ]

    def test_a_failing_history_still_fails_if_the_budget_runs_out_while_it_is_shrunk(self):
        history = [timed(READ, 3, 0, 1), timed(READ, None, 2, 3)]
        budget_calls = []

        def one_search_only(configurations):
            budget_calls.append(configurations)
            if len(budget_calls) > 1:
                raise Undecided

        assert shortest_failing_prefix(REGISTER, history, one_search_only) == history
        assert shortest_failing_prefix(REGISTER, history) == history[:1]


def test_a_state_may_be_none():
    assert is_linearizable(REGISTER, [timed(READ, None, 0, 1)])
    assert not is_linearizable(REGISTER, [timed(READ, 0, 0, 1)])


def brute_force(model, history, state):
    """Yield the final state of every linearization, by trying each operation that can be next, without memoization."""
    if all(operation.result is INDETERMINATE for operation in history):
        yield state
    for index, operation in enumerate(history):
        rest = [*history[:index], *history[index + 1 :]]
        if any(other.end < operation.start for other in rest):
            continue
        for after, expected in steps(model, state, operation.call):
            if operation.result is INDETERMINATE or same_result(operation.result, expected):
                yield from brute_force(model, rest, after)
        may_be_skipped = operation.result is INDETERMINATE and operation.end < inf
        if may_be_skipped or model.excused(operation.call, operation.result):
            yield from brute_force(model, rest, state)


def random_history(rng, length):
    """Return operations of three clients on a register, a few of them with a wrong result.

    The longer the history, the fewer operations overlap, so that the brute-force search finishes.
    """
    history = []
    value = REGISTER.empty
    idle_since = [0.0, 0.0, 0.0]
    for _ in range(length):
        client = idle_since.index(min(idle_since))
        start = idle_since[client] + rng.random() * length / 3
        call = rng.choice([READ, Call("write", (rng.randrange(3),)), Call("cas", (0, 1))])
        [(value, result)] = steps(REGISTER, value, call)
        end = start + rng.random() * 2
        idle_since[client] = end
        fate = rng.random()
        if fate < 0.05 and length <= MAX_LENGTH_WITH_LOST_RESULTS:
            result = INDETERMINATE
            end = inf
        elif fate > 0.97:
            result = rng.choice([0, 1, 2, FAILED])
        history.append(timed(call, result, start, end))
    return history


def count_linearizable(histories):
    """Check each history against the brute-force search, and return how many are linearizable."""
    count = 0
    for seed, history in enumerate(histories):
        expected = any(True for _ in brute_force(REGISTER, history, REGISTER.empty))
        assert is_linearizable(REGISTER, history) == expected, seed
        if expected:
            count += 1
    return count


class TestAgainstBruteForce:
    def test_the_verdicts_agree(self):
        rngs = map(random.Random, range(400))
        histories = [random_history(rng, rng.choice([6, 10, 20, 40])) for rng in rngs]
        assert 100 < count_linearizable(histories) < 300

    def test_the_verdicts_agree_with_many_lost_results(self):
        histories = []
        for rng in map(random.Random, range(400)):
            history = [
                replace(operation, result=INDETERMINATE, end=inf) if rng.random() < 0.3 else operation
                for operation in random_history(rng, 10)
            ]
            histories.append(history)
        assert 20 < count_linearizable(histories) < 380

    def test_the_final_states_agree(self):
        ambiguous = 0
        for seed in range(400):
            rng = random.Random(seed)
            history = []
            for operation in random_history(rng, 6):
                if rng.random() < 0.3:
                    history.append(replace(operation, result=INDETERMINATE, end=rng.choice([operation.end, inf])))
                else:
                    history.append(operation)
            expected = set(brute_force(REGISTER, history, REGISTER.empty))
            assert final_states(REGISTER, history) == expected, seed
            if len(expected) > 1:
                ambiguous += 1
        assert ambiguous > 50
