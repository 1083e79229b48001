"""Stubs the functions that the ini option ``fencepost_effects`` names."""

import functools
import pkgutil
from collections.abc import Mapping
from types import FunctionType

from fencepost.program.effects import effect_function, stub_effects
from fencepost.races.values import error_text
from fencepost.web.data.obstacles import UnsupportedStack
from fencepost.web.replay.effects.reporter import EffectReporter, is_mock
from fencepost.web.replay.messages import EffectKind


def stub(reporter: EffectReporter, results: Mapping[str, object]) -> list[object]:
    """Stub these functions, and return them. ``results`` has the result of each stub by its dotted path."""
    functions = []
    for path, result in results.items():
        function = _resolve(path)
        functions.append(function)
        if not is_mock(function):
            stub_effects({function: result}, functools.partial(reporter.report, EffectKind.CALL, path))
    return functions


def _resolve(path: str) -> object:
    """Import only here, in a checkpoint. In the test process, an early import might change what the tests do."""
    try:
        function = effect_function(pkgutil.resolve_name(path))
    except (ImportError, AttributeError) as error:
        raise UnsupportedStack(
            f"needs {path} of fencepost_effects, which cannot be imported ({error_text(error)}); correct the path"
        ) from None
    if not is_mock(function) and type(function) is not FunctionType:
        raise UnsupportedStack(
            f"needs {path} of fencepost_effects, which is not a function or method written in Python;"
            " give the call a Python function of its own, and name that"
        )
    return function
