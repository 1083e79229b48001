"""Loads the adapter of an exercise, and adds a function to it for each transaction in the table of operations.

The functions are generated as source code, because reproducers show them. For example::

    def finish(con, ticket, outcome, now_ms, delay_ms):
        return worker.finish(con, ticket._asdict(), outcome, now_ms, delay_ms, fault=reach)
"""

from pathlib import Path
from types import ModuleType

from fencepost.gate.exercises.model.operations import Operation
from fencepost.gate.exercises.reference import RETURN_A_LEASE, json_positions
from fencepost.gate.target.source import module_at
from fencepost.gate.target.syntax import append_source


def load_adapter(exercise: str) -> ModuleType:
    """Return a private copy of the adapter, since it will hold the solution in a global variable."""
    adapter = module_at(Path(__file__).with_name(f"{exercise}.py"), f"{exercise} adapter")
    transactions = [operation for operation in adapter.MODEL.table if operation.is_transaction]
    imports = "import json\n" if any(json_positions(operation.name) for operation in transactions) else ""
    append_source(adapter, imports + "".join(_function_for(operation, exercise) for operation in transactions))
    return adapter


def _function_for(operation: Operation, exercise: str) -> str:
    parameters = []
    values = {}
    dict_items: dict[str, list[str]] = {}
    for position, argument in enumerate(operation.arguments):
        parameter = argument.name.replace(".", "_")
        parameters.append(parameter)
        value = f"json.loads({parameter})" if position in json_positions(operation.name) else parameter
        name, _, key = argument.name.partition(".")
        if key:
            dict_items.setdefault(name, []).append(f"{key!r}: {value}")
            value = "{" + ", ".join(dict_items[name]) + "}"
        elif argument.is_ticket_list:
            value = f"[ticket._asdict() for ticket in {parameter}]"
        elif argument.is_ticket:
            value = f"{parameter}._asdict()"
        values[name] = f"{name}={value}" if name in operation.optional else value
    if operation.hooks:
        values["fault"] = "fault=reach"

    header = f"def {operation.name}({', '.join(['con', *parameters])}):"
    call = f"{exercise}.{operation.name}({', '.join(['con', *values.values()])})"
    if operation.name in RETURN_A_LEASE:
        return f"{header}\n    ticket = {call}\n    return ticket and Lease(**ticket)\n"
    return f"{header}\n    return {call}\n"
