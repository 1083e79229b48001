"""Makes a given list of calls: a prefix, a kept regression test, or what the model check or Hypothesis has found.

Each of those is reported from here, so a bug looks the same however it was found.
"""

from collections.abc import Iterator, Sequence
from itertools import chain, combinations
from types import ModuleType

from chaos.runner import report
from chaos.targets import Target
from model.calls import REOPEN, Call
from model.comparison import Model, different_rows
from model.guarantees import Breach, find_breach
from model.operations import OPERATIONS
from model.tables import State
from stateful_tests.cases.scenarios import plain_calls
from stateful_tests.execution.call_log import CALL_LOG, describe
from stateful_tests.execution.database import Program
from stateful_tests.execution.watchdog import Hang


class Counterexample(AssertionError):
    """The last of these calls, which have just been made, shows a bug. The message is the whole report."""

    def __init__(self, problem: str, target: Target, calls: Sequence[Call], initial: State | None = None) -> None:
        super().__init__(report(problem, CALL_LOG.lines()))
        self.target = target
        self.calls = calls
        self.initial = initial


class Violation(Counterexample):
    """A counterexample in which the model itself breaks a guarantee."""


def check_calls(
    target_type: type[Target], module: ModuleType, calls: Sequence[Call], initial: State | None = None
) -> None:
    """Raise a ``Counterexample`` if the model breaks a guarantee in these calls, or the program differs from it.

    ``initial`` has rows to begin with. No calls need lead to those, so the guarantees are then left out.
    """
    program = Program(target_type.of(module), module)
    if initial is None:
        _check_guarantees(program, calls)
    model = Model(initial or target_type.model.State())
    made: list[Call] = []
    try:
        with program.database(model.rows) as database:
            for call in calls:
                made.append(call.as_it_happens(model.rows))
                model.check(made[-1], database.run(made[-1]), database.rows())
    except Hang as hang:
        raise hang from Counterexample(str(hang), program.target, made, initial)
    except Exception as error:
        raise Counterexample(describe(error), program.target, made, initial) from error


def shortest_failure(program: Program, calls: Sequence[Call]) -> Counterexample | None:
    """Return the failure of these calls, without those that do not matter, or None if they pass.

    Hypothesis shrinks whole rules, so it leaves all calls of a prefix or a repetition, even if few of them matter.
    Each step here leaves fewer kills, fewer calls, or fewer calls that are no transaction, so the search ends.
    """
    failure = failure_of(program, calls)
    while failure:
        failures = (failure_of(program, simpler) for simpler in _simplifications(program.target, failure.calls))
        simpler_failure = next(filter(None, failures), None)
        if simpler_failure is None:
            break
        failure = simpler_failure
    return failure


def _simplifications(target: Target, calls: Sequence[Call]) -> Iterator[list[Call]]:
    """Leave out the kill, one call, or two, such as a death and its redrive. Or put a claim in place of a run_once."""
    if any(call.killed_at for call in calls):
        yield [call.with_kill(None) if call.killed_at else call for call in calls]
    positions = range(len(calls))
    for left_out in chain(combinations(positions, 1), combinations(positions, 2)):
        yield [calls[position] for position in positions if position not in left_out]
    transactions = [operation for operation in target.operations if operation.is_transaction]
    model = Model(target.model.State())
    for position, call in enumerate(calls):
        if call is not REOPEN and not OPERATIONS[call.operation].is_transaction:
            for operation in transactions:
                for plainer in plain_calls(operation, model.history):
                    yield [*calls[:position], plainer, *calls[position + 1 :]]
        model.run(call)


def failure_of(program: Program, calls: Sequence[Call]) -> Counterexample | None:
    try:
        check_calls(type(program.target), program.module, calls)
    except Counterexample as counterexample:
        return counterexample
    return None


def _check_guarantees(program: Program, calls: Sequence[Call]) -> None:
    model = Model(program.target.model.State())
    for call in calls:
        model.run(call.as_it_happens(model.rows))
        for step in model.unjudged_steps():
            if breach := find_breach(step):
                raise _violation(program, model, breach)


def _violation(program: Program, model: Model, breach: Breach) -> Violation:
    last = model.steps[-1]
    clock = "" if last.call.made_at is None else f"at {last.call.made_at} ms, "
    lines = [
        f"{last.call.operation}() breaks the guarantee that {breach.guarantee}",
        f"in the model, {clock}the last call {breach.evidence}",
        *different_rows({"before": last.before, "after": last.after}),
        *_what_the_program_does(program, model.calls),
    ]
    return Violation("\n".join(lines), program.target, model.calls)


def _what_the_program_does(program: Program, calls: Sequence[Call]) -> list[str]:
    """Make all of the calls, even after a difference, so that the call log has them."""
    name = program.target.file.name
    model = Model(program.target.model.State())
    differences = []
    with program.database(model.rows) as database:
        for number, call in enumerate(calls, start=1):
            try:
                model.check(call, database.run(call), database.rows())
            except Exception as error:  # noqa: BLE001 - it must not hide the broken guarantee
                differences.append(f"{name} differs from the model in call {number}: {describe(error).splitlines()[0]}")
    return differences[:1] or [
        f"{name} does the same, so fix both {name} and model/{program.target.name}.py",
        f"if the design is right, correct the declaration of {calls[-1].operation} in model/operations.py",
    ]
