"""Reads the guarantees that a check file states with ``@fencepost.guarantee``."""

import inspect
from collections.abc import Collection, Sequence
from types import ModuleType

from fencepost.base.declarations import judged_functions
from fencepost.base.errors import ConfigError
from fencepost.base.text import listed, one_line
from fencepost.gate.target.functions import CheckFunction, function_of
from fencepost.gate.target.operations import operation_error
from fencepost.model.conventions import Guarantee
from fencepost.model.stated import StatedGuarantee

NEVER_APPLIED = "no call has made it return True"


def stated_guarantees(module: ModuleType, waived: Collection[str], waiver: str) -> list[StatedGuarantee]:
    """``waiver`` is the text with which the file would waive a guarantee, with a field for its name."""
    functions = [function_of(module, name) for name, value in list(vars(module).items()) if judged_functions(value)]
    return [_stated(module, each, waiver.format(each.name), is_waived=each.name in waived) for each in functions]


def _stated(module: ModuleType, function: CheckFunction, waiver: str, *, is_waived: bool) -> StatedGuarantee:
    if function.is_coroutine or function.is_generator or len(function.positional) < 2:
        reason = "must be a plain function of (past, call)"
        raise operation_error(function, reason, remedy="it returns True, False, or None if it does not apply")
    judged = judged_functions(function.function)
    for each in judged:
        if getattr(module, each.__name__, None) is not each:
            raise operation_error(function, f"judges {each.__name__}(), which is no function of this check file")
    sentence = _sentence_of(function)
    guarantee = Guarantee(
        name=function.name,
        sentence=sentence,
        breach=f'"{sentence}" does not hold',
        remedy=f"correct the code; if it is right, correct the guarantee at {function.line}",
        untried=NEVER_APPLIED,
        waiver=f"to leave it unchecked, write {waiver}",
        is_stated=True,
    )
    names = tuple(each.__name__ for each in judged)
    return StatedGuarantee(guarantee, names, function.function, function.line, is_waived)


def _sentence_of(function: CheckFunction) -> str:
    """Return the first paragraph of the docstring, or else the name in words."""
    paragraph = (inspect.getdoc(function.function) or function.name.replace("_", " ")).partition("\n\n")[0]
    return one_line(" ".join(paragraph.split())).removesuffix(".")


def require_operations(stated: Sequence[StatedGuarantee], operations: Collection[str]) -> None:
    """Raise ``ConfigError`` if a guarantee judges a function that is never called."""
    for each in stated:
        if others := [f"{name}()" for name in each.functions if name not in operations]:
            choices = listed([f"{name}()" for name in operations])
            reason = f"judges {listed(others)}, but the operations are {choices}"
            raise ConfigError(f"{each.line}: {each.guarantee.name}() {reason}")
