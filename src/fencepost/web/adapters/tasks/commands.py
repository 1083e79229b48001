"""The project's own management commands of Django, and its commands of Click, which Flask uses."""

import contextlib
import functools
import inspect
import sys
from typing import Any

from fencepost.web.adapters.tasks.base import TaskCall, recording_method
from fencepost.web.data.project import is_project_module
from fencepost.web.data.units import Delivery, Record, UnitKind

MODULES = ("django.core.management.base", "click.core")

_DELIVERY = Delivery(
    overlap_rule="a scheduler may start a command while its last run is still going on",
    retry_rule="a command that has crashed is started again, by a person or by a scheduler",
)


def hook(record: Record, module: Any) -> contextlib.AbstractContextManager[None]:
    if module.__name__ == "click.core":
        return recording_method(module.Command, "invoke", _describe_click, record)
    return recording_method(module.BaseCommand, "execute", _describe_django, record)


def _describe_django(command: Any, /, *args: object, **options: object) -> TaskCall | None:
    module = type(command).__module__
    if not is_project_module(module):  # such as `migrate`
        return None
    # Not `command.execute`: the checkpoint is already within any override of that.
    execute = sys.modules["django.core.management.base"].BaseCommand.execute
    run = functools.partial(execute, command, *args, **options)
    return TaskCall(UnitKind.COMMAND, module.rpartition(".")[2], run, _DELIVERY)


def _describe_click(command: Any, context: Any) -> TaskCall | None:
    is_group = hasattr(command, "list_commands")
    if is_group or command.callback is None or not is_project_module(inspect.unwrap(command.callback).__module__):
        return None
    run = functools.partial(sys.modules["click.core"].Command.invoke, command, context)
    return TaskCall(UnitKind.COMMAND, str(command.name), run, _DELIVERY)
