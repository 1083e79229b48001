"""``worker.py`` accepts the bounds of every argument, and rejects anything else before it changes a row."""

import copy
import math
import sqlite3
from collections import OrderedDict, UserDict
from contextlib import closing, suppress
from dataclasses import dataclass
from decimal import Decimal
from fractions import Fraction

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from model import worker as model
from model.arguments import ATTEMPTS, DURATIONS, History, Kind
from model.calls import Call, predict
from model.comparison import assert_same
from model.operations import OPERATIONS, QUEUE
from stateful_tests.cases.effort import examples
from stateful_tests.cases.scenarios import typical_call
from stateful_tests.execution.call_log import CALL_LOG


class Int(int):
    pass


class Float(float):
    pass


class Str(str):
    __slots__ = ()


@dataclass(frozen=True)
class Values:
    """The values at the bounds of a parameter, and those just outside."""

    valid: list
    invalid: list


RATIOS = Values(
    [0, 1, 0.0, 1.0],
    [-0.01, math.nextafter(1, 2), 10**400, math.nan, math.inf, True, Float(1), Fraction(1), Decimal(1), "1", None],
)
NOT_ASCII = ["\N{GREEK SMALL LETTER PI}", "\N{ARABIC-INDIC DIGIT ONE}", "\N{KELVIN SIGN}"]
IDENTIFIERS = Values(
    ["x", "azAZ09_-", "x" * 64],
    ["", "x" * 65, "x\n", " x", "x y", "x^", "x.", "x\0", *NOT_ASCII, Str("x"), b"x", 7, None],
)
JSON_VALUES = Values(
    [None, True, 0, -1.5, 10**30, "", 'it\'s "x"\n\0\N{GREEK SMALL LETTER PI}', [], {}, {"a": [1, {"b": None}]}],
    [b"x", {1}, math.nan, [math.inf], {"a": Decimal(1)}],
)


def values_for(allowed):
    """Return the values to try for a parameter that is not a dict."""
    if isinstance(allowed, range):
        low, high = allowed[0], allowed[-1]
        return Values([low, high], [low - 1, high + 1, 10**30, True, False, float(high), Int(high), str(high), None])
    if isinstance(allowed, tuple):
        word = allowed[0]
        return Values(list(allowed), [word.upper(), "done", "", word.encode(), [word], True, None])
    return {Kind.IDENTIFIER: IDENTIFIERS, Kind.RATIO: RATIOS, Kind.JSON: JSON_VALUES}[allowed]


def dicts(valid):
    fewer_keys = [{key: valid[key] for key in valid if key != missing} for missing in valid]
    other_keys = [valid | {"more": 1}, valid | {7: 1}, fewer_keys[0] | {"other": 1}]
    other_types = [UserDict(valid), list(valid), list(valid.items()), None]
    return Values([dict(reversed(valid.items()))], [*fewer_keys, *other_keys, *other_types])


def queue_of(*jobs):
    """Return a state with a job for each pair of an id and a status."""
    rows = []
    for seq, (job_id, status) in enumerate(jobs, start=1):
        job = model.Job(seq, job_id, 5, status, attempts=1, max_attempts=3, token=1, available_at=0, deadline=1000)
        rows.append(job._replace(owner="v", lease_until=100) if status == "leased" else job)
    return model.State(tuple(rows))


READY = queue_of(("leased", "leased"), ("pending", "pending"), ("dead", "dead"), ("done", "done"))
"""Every operation has something to do in this state."""
IDLE = queue_of(("a", "done"))
"""No call changes this state, so an argument that is checked only where it is used goes unnoticed."""
CONFLICTING = model.State((queue_of(("a", "pending")).jobs[0]._replace(qty=6, deadline=1),))
"""Here an enqueue raises Conflict, and a claim only quarantines a job. Neither may come before the validation."""

TRANSACTIONS = [operation for operation in QUEUE if operation.is_transaction]
VALID_ARGUMENTS = {
    **{each.name: typical_call(each, History(READY, now_ms=10)).by_name() for each in TRANSACTIONS},
    "retry_delay": {"attempt": 2, "base_ms": 1, "cap_ms": 60_000, "jitter": 0.5},
    "run_once": {"owner": "w", "clock": lambda: 10, "send": lambda _event: True, "jitter": 0.5, "lease_ms": 100},
}
EVENT = VALID_ARGUMENTS["enqueue"]["event"]
TICKET = VALID_ARGUMENTS["finish"]["ticket"]


def declared_parameters():
    """Yield the name of each parameter of a transaction, and of each key of a dict, with the values to try."""
    for operation in TRANSACTIONS:
        for argument in operation.arguments:
            name = f"{operation.name}.{argument.name}"
            if isinstance(argument.allowed, dict):
                yield name, dicts(VALID_ARGUMENTS[operation.name][argument.name])
                yield from ((f"{name}.{key}", values_for(allowed)) for key, allowed in argument.allowed.items())
            elif argument.allowed is Kind.TICKET_LIST:  # a malformed ticket must keep the one before it from acting
                yield name, Values([[TICKET]], [[TICKET, malformed] for malformed in dicts(TICKET).invalid])
            elif argument.allowed is not None:
                yield name, values_for(argument.allowed)


PARAMETERS = {
    **dict(declared_parameters()),
    "enqueue.event": Values(dicts(EVENT).valid, [*dicts(EVENT).invalid, OrderedDict(EVENT)]),
    "retry_delay.attempt": values_for(ATTEMPTS),
    "retry_delay.base_ms": values_for(DURATIONS),
    "retry_delay.cap_ms": values_for(DURATIONS),
    "retry_delay.jitter": RATIOS,
    "run_once.owner": IDENTIFIERS,
    "run_once.jitter": RATIOS,
    "run_once.lease_ms": values_for(DURATIONS),
}


def check_arguments_are_kept(worker, con, function, arguments):
    """Call a function by keyword, and assert that it does not modify its arguments."""
    original = copy.deepcopy({name: value for name, value in arguments.items() if isinstance(value, dict | list)})
    try:
        if function == "retry_delay":
            return worker.retry_delay(**arguments)
        return getattr(worker, function)(con=con, **arguments)
    finally:
        assert {name: arguments[name] for name in original} == original, f"{function}() modifies its arguments"


def arguments_with(parameter, value, **others):
    """Return a function's name, and arguments with this value for one parameter or key, and valid ones otherwise."""
    function, name, *keys = parameter.split(".")
    arguments = copy.deepcopy(VALID_ARGUMENTS[function] | others)
    if keys:
        arguments[name][keys[0]] = value
    else:
        arguments[name] = copy.copy(value)
    return function, arguments


def ready_for(parameter, values):
    """Return ``READY`` or, for the id of a job, a queue with such jobs. An unknown id may be a ValueError anyway."""
    function, _, name = parameter.partition(".")
    if name != "job_id":
        return READY
    status = VALID_ARGUMENTS[function][name]  # the jobs of READY are named after their statuses
    return queue_of(*((str(value), status) for value in values))


def is_refused_by_the_model(state, function, arguments):
    """A well-formed argument may be a ValueError for another reason, such as a ticket that is stale."""
    is_transaction = OPERATIONS.get(function) in TRANSACTIONS
    return is_transaction and predict(state, Call.of(function, **arguments))[1] is model.Error.VALUE_ERROR


@pytest.mark.parametrize("parameter", PARAMETERS)
def test_the_bounds_are_accepted(programs, worker, parameter):
    for value in PARAMETERS[parameter].valid:
        state = ready_for(parameter, [value])
        function, arguments = arguments_with(parameter, value)
        if not is_refused_by_the_model(state, function, arguments):
            with programs["worker"].database(state) as database:
                check_arguments_are_kept(worker, database.con, function, arguments)
                assert not database.con.in_transaction, "a transaction is left open"


@pytest.mark.parametrize("parameter", PARAMETERS)
def test_an_invalid_argument_raises_value_error_and_changes_nothing(programs, worker, parameter):
    values = PARAMETERS[parameter].invalid
    for state in dict.fromkeys([READY, IDLE, CONFLICTING, ready_for(parameter, values)]):
        with programs["worker"].database(state) as database:
            for value in values:
                changes = database.con.total_changes  # this also counts those that are rolled back
                assert is_rejected(worker, database.con, parameter, value), f"{parameter} = {value!r} is accepted"
                assert database.con.total_changes == changes, f"{parameter} = {value!r} is rejected after a change"
                database.check_rows(state)


@pytest.mark.should
@pytest.mark.parametrize("parameter", PARAMETERS)
def test_an_invalid_argument_is_rejected_before_the_database_is_locked(programs, worker, parameter):
    with programs["worker"].database(READY) as database, closing(sqlite3.connect(database.path)) as other:
        other.execute("BEGIN EXCLUSIVE")
        for value in PARAMETERS[parameter].invalid:
            assert is_rejected(worker, database.con, parameter, value), f"{parameter} = {value!r} is accepted"


def is_rejected(worker, con, parameter, value):
    """Try each mode of the function, such as each outcome: a delay must be valid even if no retry needs it."""
    operation = OPERATIONS.get(parameter.partition(".")[0])
    arguments = operation.arguments if operation else []
    modes = [{each.name: word} for each in arguments if isinstance(each.allowed, tuple) for word in each.allowed]
    for mode in modes or [{}]:
        CALL_LOG.start_over()  # the earlier calls were rejected
        with suppress(ValueError):
            check_arguments_are_kept(worker, con, *arguments_with(parameter, value, **mode))
            return False
    return True


def test_the_order_of_the_keys_of_a_ticket_does_not_matter(programs, worker):
    with programs["worker"].database(READY) as database:
        assert worker.finish(database.con, dict(reversed(TICKET.items())), "ok", 10) == "done"


@pytest.mark.parametrize("status", ["pending", "done", "dead"])
def test_a_ticket_is_void_unless_its_job_is_leased_even_if_all_other_columns_match(programs, worker, status):
    state = model.State((READY.jobs[0]._replace(status=status),))
    with programs["worker"].database(state) as database:
        assert worker.finish(database.con, TICKET, "ok", 10) is False
        database.check_rows(state)


def test_the_defaults_are_three_attempts_a_lease_of_one_second_and_no_delay(programs, worker):
    with programs["worker"].database(model.State()) as database:
        worker.enqueue(database.con, EVENT, 10, 60_000)
        worker.finish(database.con, worker.claim(database.con, "w", 10), "retry", 1009)
        (job,) = database.committed().jobs
        assert (job.max_attempts, job.status, job.available_at) == (3, "pending", 1009)
        assert worker.claim(database.con, "w", 2000, fault=None)["lease_until"] == 3000


def test_the_errors_are_exceptions(worker):
    for error in (worker.Conflict, worker.Retryable, worker.Permanent, worker.BadAck):
        assert issubclass(error, Exception)


@examples(200)
@given(
    attempt=st.integers(1, 16),
    bounds=st.lists(st.integers(1, 60_000), min_size=2, max_size=2).map(sorted),
    jitter=st.sampled_from([0, 1]) | st.floats(0, 1),
)
@example(attempt=1, bounds=[100, 100], jitter=0.29)  # the product is a hair below 29
@example(attempt=16, bounds=[1, 60_000], jitter=1)
@example(attempt=16, bounds=[60_000, 60_000], jitter=1)
def test_retry_delay_matches_the_model(worker, attempt, bounds, jitter):
    CALL_LOG.start_over()
    base_ms, cap_ms = bounds
    expected = model.retry_delay(attempt, base_ms, cap_ms, jitter)
    assert_same(worker.retry_delay(attempt, base_ms, cap_ms, jitter), expected, "retry_delay()")


def test_a_valid_call_of_retry_delay_does_not_make_an_equal_one_valid(worker):
    worker.retry_delay(1, 100, 1000, 1)
    with pytest.raises(ValueError):  # noqa: PT011 - the exercise specifies no message
        worker.retry_delay(1.0, 100, 1000, 1)


def test_the_cap_of_a_delay_is_at_least_its_base(worker):
    with pytest.raises(ValueError):  # noqa: PT011 - the exercise specifies no message
        worker.retry_delay(1, 100, 99, 1)


def test_retry_delay_does_not_sleep(worker, monkeypatch):
    sleeps = []
    monkeypatch.setattr("time.sleep", sleeps.append)
    assert (worker.retry_delay(3, 100, 1000, 0.5), sleeps) == (200, [])
