"""Finds what a change to a program has left unchecked, and says which lines to write."""

import ast
import inspect
import textwrap
from annotationlib import Format
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from chaos.targets import Target, Worker
from model import arguments as arg
from model import worker
from model.arguments import Argument, History, Meaning
from model.calls import literal
from model.operations import QUEUE, Caller, Operation
from stateful_tests.cases.coverage import candidates
from stateful_tests.cases.prefixes import prefixes
from stateful_tests.cases.scenarios import BUSY_HISTORY, plain_calls
from stateful_tests.cases.situations import all_situations
from stateful_tests.execution.database import Program


class Unchecked(AssertionError):
    """Something is not checked. The message says what to add."""

    def __init__(self, problem: str, *advice: str, code: Sequence[str] = ()) -> None:
        paragraphs = [[problem], [f"  {line}" for line in advice], [f"    {line}" for line in code]]
        super().__init__("\n\n".join("\n".join(lines) for lines in paragraphs if lines))


class Undeclared(Unchecked):
    """The declaration of an operation is incomplete or wrong, so the guarantees cannot judge its calls."""


# The program


def check_functions(program: Program, test: Any) -> None:
    """Check that each public function is an operation or has tests of its own, and that each parameter is declared."""
    file = program.target.file.name
    checked = {*test.checked_elsewhere, *(operation.name for operation in program.target.operations)}
    if unchecked := [name for name in _public_functions(program) if name not in checked]:
        raise Unchecked(
            f"nothing checks {', '.join(unchecked)} of {file}",
            f"to check an operation, add its model to model/{program.target.name}.py, "
            "and an Operation to model/operations.py; see docs/lease-queue.md",
            f"for a function with tests of its own, add its name to {test.__name__}.checked_elsewhere",
            "for a helper, begin its name with an underscore",
        )
    for operation in program.target.operations:
        if operation.is_transaction and (function := getattr(program.module, operation.name, None)):
            _con, *parameters = (name for name in _parameter_names(function) if name != "fault")
            declared = {argument.name.partition(".")[0] for argument in operation.arguments}
            for name in parameters[len(declared) :]:
                raise _undeclared_parameter(operation, name, file)


def _public_functions(program: Program) -> Iterator[str]:
    """Yield the functions that the file exports, or defines without a leading underscore."""
    module = program.module
    for name, value in vars(module).items():
        is_own = getattr(value, "__module__", None) == module.__name__ and not name.startswith("_")
        is_public = is_own or name in getattr(module, "__all__", ())
        if is_public and callable(value) and not isinstance(value, type):
            yield name


def _parameter_names(function: Callable[..., object]) -> list[str]:
    """Return the names of the parameters, without evaluating annotations, which may be meant only for type checkers."""
    signature = inspect.signature(function, annotation_format=Format.STRING)  # noqa: TID251 - Fencepost may be absent
    return list(signature.parameters)


def _undeclared_parameter(operation: Operation, name: str, file: str) -> Undeclared:
    return Undeclared(
        f"nothing checks the parameter {name} of {operation.name} in {file}",
        f"the model needs it, too; add arg.{name.upper()} to the arguments of {operation.name} in model/operations.py",
        "declare it in model/arguments.py, with the values to try, and with the column that stores it, if any:",
        code=[f'{name.upper()} = Argument("{name}", None, one_of(...), sets=stored_in("{name}"))'],
    )


# The declarations


def check_declarations() -> None:
    for operation in QUEUE:
        _, *parameters = _parameter_names(operation.model)
        for name in parameters[len(operation.arguments) :]:
            raise _undeclared_parameter(operation, name, "model/worker.py")
        if operation.caller is None:
            raise Undeclared(
                f"{operation.name} does not declare who calls it, and what it may write",
                "add these lines to its Operation in model/operations.py",
                "they describe what its model does now, so check that this is what you mean:",
                code=_suggested_declaration(operation),
            )
        if arg.NEW_ID in operation.arguments and not operation.duplicate:
            raise Undeclared(
                f"{operation.name} does not declare which arguments make a duplicate",
                "in its Operation in model/operations.py, list those that must match a known job, such as:",
                code=["duplicate=(arg.QTY,),"],
            )
        for mistake in _mistakes_in(operation):
            raise Undeclared(f"the declaration of {operation.name} is wrong", mistake)


def _suggested_declaration(operation: Operation) -> list[str]:
    caller = Caller.OPERATOR
    if arg.NEW_ID in operation.arguments:
        caller = Caller.PRODUCER
    elif any(each.is_ticket or each.is_ticket_list or each.sets == arg.OWNER.sets for each in operation.arguments):
        caller = Caller.WORKER
    steps = [step for steps in candidates(Worker) for step in steps if step.operation is operation]
    written = {name for step in steps for name in step.writes()}
    writes = tuple(name for name in (*worker.Job._fields, *worker.State._fields) if name in written)
    return [f"caller=Caller.{caller.name},  # PRODUCER, WORKER or OPERATOR", f"writes={literal(writes)},"]


def _mistakes_in(operation: Operation) -> Iterator[str]:
    for name in operation.writes:
        if name not in (*worker.Job._fields, *worker.State._fields):
            yield f"`writes` has {name!r}, which is neither a column of Job nor a table of State in model/worker.py"
    for argument in operation.arguments:
        if argument.sets and argument.sets.column not in (*worker.Job._fields, *worker.Audit._fields):
            yield f"{argument.name} sets {argument.sets.column!r}, but Job and Audit in model/worker.py lack that"
    if operation.duplicate and not any(argument.means is Meaning.JOB for argument in operation.arguments):
        yield "`duplicate` needs an argument that names the job, such as arg.NEW_ID"
    for argument in operation.duplicate:
        if argument not in operation.arguments:
            yield f"`duplicate` has {argument.name}, which is not among the arguments"
        if argument.sets is None:
            yield f'`duplicate` has {argument.name}, so that Argument needs its column: sets=stored_in("...")'


def check_arguments_matter() -> None:
    """Check that the model heeds each argument. Only the clock may be unused."""
    for operation in QUEUE:
        for position, argument in enumerate(operation.arguments):
            if argument.means is not Meaning.CLOCK and _is_ignored(operation, position):
                raise Unchecked(
                    f"the model of {operation.name} ignores {argument.name}: all of its options have the same outcome",
                    "fix the model and the program, or add an option that matters in model/arguments.py",
                    "if the argument is meant to have no effect, give it a single option",
                )


def _histories() -> Iterator[History]:
    """The first is nearly always enough, and the others take a search."""
    yield BUSY_HISTORY
    yield from (steps[0].history for steps in candidates(Worker))


def _is_ignored(operation: Operation, position: int) -> bool:
    has_a_choice = False
    for history in _histories():
        for call in plain_calls(operation, history):
            outcome = operation.apply(history.state, call.arguments)
            for values in operation.variations(history, call.arguments):
                if repr(values[position]) != repr(call.arguments[position]):
                    has_a_choice = True
                    if operation.apply(history.state, values) != outcome:
                        return False
    return has_a_choice


# The state machines


def check_rules(machine: type, target: type[Target]) -> None:
    """Check that the source of the machine has a call of each operation, with all of its arguments."""
    counts: dict[str, int] = {}
    for node in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(machine)))):
        match node:
            case ast.Call(func=ast.Name("Call"), args=[ast.Constant(str(name)), *values]):
                counts[name] = max(len(values), counts.get(name, 0))
    where = f"{machine.__name__} in stateful_tests/test_{target.name}.py"
    for operation in target.operations:
        if operation.name not in counts:
            code = _suggested_rule(operation, machine, target)
            raise Unchecked(f"no rule calls {operation.name}", f"add one to {where}, such as:", code=code)
        for argument in operation.arguments[counts[operation.name] :]:
            raise Unchecked(
                f"the rule for {operation.name} leaves out {argument.name}",
                f"in {where}, add it to the parameters of that rule, to its Call, and to its @rule:",
                code=[f"{_parameter(argument)}={_strategy(argument, target)}"],
            )


def _suggested_rule(operation: Operation, machine: type, target: type[Target]) -> list[str]:
    strategies = [f"{_parameter(argument)}={_strategy(argument, target)}" for argument in operation.arguments]
    parameters = [_parameter(argument) for argument in operation.arguments]
    values = [
        f"self.after({parameter})" if argument.means is Meaning.CLOCK else parameter
        for argument, parameter in zip(operation.arguments, parameters, strict=True)
    ]
    name = f"call_{operation.name}" if hasattr(machine, operation.name) else operation.name
    issues_tickets = "lease_until" in operation.writes
    lines = [
        f"@rule({', '.join(['target=tickets', *strategies] if issues_tickets else strategies)})",
        f"def {name}({', '.join(['self', *parameters])}):",
        f"    self.both(Call({', '.join([literal(operation.name), *values])}))",
    ]
    if operation.needs:
        lines.insert(0, f"@some_job_is({', '.join(map(literal, operation.needs))})")
    if issues_tickets:
        lines.append("    return self.newest_ticket()")
    return lines


def _parameter(argument: Argument) -> str:
    return "wait_ms" if argument.means is Meaning.CLOCK else argument.name.replace(".", "_")


def _strategy(argument: Argument, target: type[Target]) -> str:
    if argument.is_ticket:
        return "tickets"
    if argument.is_ticket_list:
        return "st.lists(tickets, max_size=3)"
    if argument.means is Meaning.CLOCK:
        return "WAITS"
    options = argument.options(History(target.model.State())) or argument.options(BUSY_HISTORY)
    if argument.means is Meaning.JOB and isinstance(options[0], str):
        return "IDS"
    return f"st.sampled_from({literal(arg.distinct(options))})"


def check_situations(target: type[Target]) -> None:
    if missed := [name for name in all_situations(target) if name not in prefixes(target)]:
        raise Unchecked(
            f"no sequence has reached {'; '.join(missed)}",
            "a call reaches its hooks only if its model changes a row, and returns something other than None",
            "check the condition in stateful_tests/cases/situations.py, and the options in model/arguments.py",
            "if the situation lies several calls deep, also name the one before it",
        )
