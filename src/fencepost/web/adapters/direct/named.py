"""The functions that the ini option ``fencepost_functions`` names, such as the jobs of a scheduler."""

import contextlib
import functools
import inspect
from collections.abc import Iterator
from types import FunctionType, ModuleType

from fencepost.base.patching.attributes import patched, patched_everywhere
from fencepost.base.patching.imports import when_imported
from fencepost.web.adapters.direct.functions import FunctionCall
from fencepost.web.adapters.direct.invocations import Invocation
from fencepost.web.adapters.tasks.base import recording
from fencepost.web.data.units import Record


@contextlib.contextmanager
def hook(record: Record, path: str) -> Iterator[None]:
    """Record the calls of the function with this dotted path within the context.

    Import nothing, which might change what the tests do. So any part of the path may turn out to be the module.
    """
    names = path.split(".")
    with contextlib.ExitStack() as stack:
        for end in range(max(len(names) - 2, 1), len(names)):  # the module of a class, or that of a function
            patch = functools.partial(_patch, record, path, names[end:])
            stack.enter_context(when_imported(".".join(names[:end]), patch))
        yield


def _patch(record: Record, path: str, names: list[str], module: ModuleType) -> contextlib.AbstractContextManager[None]:
    """Return a context that records a function. ``names`` has its name, or those of a class and its method."""
    *classes, name = names
    owner = vars(module).get(classes[0]) if classes else module
    if not isinstance(owner, type if classes else ModuleType):
        return contextlib.nullcontext()
    attribute = vars(owner).get(name)
    function = attribute.__func__ if isinstance(attribute, staticmethod | classmethod) else attribute
    if not isinstance(function, FunctionType):
        return contextlib.nullcontext()

    innermost = inspect.unwrap(function, stop=lambda each: not inspect.isfunction(vars(each)["__wrapped__"]))

    def describe(*args: object, **kwargs: object) -> FunctionCall:
        return FunctionCall(path, Invocation(function, args, kwargs, innermost))

    recorded = recording(function, describe, record)
    if not classes:
        return patched_everywhere({function: recorded})
    if isinstance(attribute, staticmethod | classmethod):
        return patched(owner, name, type(attribute)(recorded))
    return patched(owner, name, recorded)
