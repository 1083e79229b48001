"""Loads the adapter of an exercise, and adds a function to it for each transaction in the table of operations.

The functions are generated as source code, because reproducers show them. For example::

    def finish(con, ticket, outcome, now_ms, delay_ms):
        return worker.finish(con, ticket._asdict(), outcome, now_ms, delay_ms, fault=reach)
"""

from pathlib import Path
from types import ModuleType

from fencepost.gate.exercises.model.operations import Operation
from fencepost.gate.exercises.reference import RETURN_A_LEASE
from fencepost.gate.target.source import module_at
from fencepost.gate.target.syntax import append_source


def load_adapter(exercise: str) -> ModuleType:
    """Return a private copy of the adapter, since it will hold the solution in a global variable."""
    adapter = module_at(Path(__file__).with_name(f"{exercise}.py"), f"{exercise} adapter")
    transactions = [operation for operation in adapter.MODEL.table if operation.is_transaction]
    append_source(adapter, "".join(_function_for(operation, exercise) for operation in transactions))
    return adapter


def _function_for(operation: Operation, exercise: str) -> str:
    parameters = []
    values = {}
    dict_items: dict[str, list[str]] = {}
    for argument in operation.arguments:
        parameter = argument.name.replace(".", "_")
        parameters.append(parameter)
        name, _, key = argument.name.partition(".")
        if key:
            dict_items.setdefault(name, []).append(f"{key!r}: {parameter}")
            values[name] = "{" + ", ".join(dict_items[name]) + "}"
        elif argument.is_ticket_list:
            values[name] = f"[ticket._asdict() for ticket in {parameter}]"
        else:
            values[name] = f"{parameter}._asdict()" if argument.is_ticket else parameter
    if operation.hooks:
        values["fault"] = "fault=reach"

    header = f"def {operation.name}({', '.join(['con', *parameters])}):"
    call = f"{exercise}.{operation.name}({', '.join(['con', *values.values()])})"
    if operation.name in RETURN_A_LEASE:
        return f"{header}\n    ticket = {call}\n    return ticket and Lease(**ticket)\n"
    return f"{header}\n    return {call}\n"
