"""Find the statements of a check file that a reproducer must repeat, even though it uses none of their names.

Without them, a reproducer could behave differently from the check, and even use the user's real configuration.
"""

import ast
import sys
from collections.abc import Sequence
from types import ModuleType

from fencepost.gate.reproducer.dependencies import Import, defined_names, select
from fencepost.gate.reproducer.imports import packages_of
from fencepost.gate.target.options import OPTIONS_WITHOUT_A_MODEL, WORKER_OPTIONS
from fencepost.gate.target.syntax import Definition, contains, is_type_checking, module_level, names_in

_OPTIONS = frozenset({*OPTIONS_WITHOUT_A_MODEL, *WORKER_OPTIONS})


def setup_in(statements: Sequence[ast.stmt]) -> list[ast.stmt]:
    """Return the statements that have a side effect, and those that may have one and work without Fencepost."""
    standard = [each for each in statements if isinstance(each, Import) and not _runs_other_code(each)]
    registries = {name for each in statements if each not in standard for name in defined_names(each)}
    setup = []
    for statement in statements:
        is_doubtful = may_have_side_effect(statement) or _may_register(statement, registries)
        if has_side_effect(statement) or (is_doubtful and not _needs_fencepost(statement, statements)):
            setup.append(statement)
    return setup


def has_side_effect(statement: ast.stmt) -> bool:
    """Return whether this is a statement like ``django.setup()``, ``library.OPTION = 1`` or ``del os.environ["K"]``."""
    return any(map(_changes_state, _parts(statement)))


def may_have_side_effect(statement: ast.stmt) -> bool:
    """Return whether this is a statement like ``_ = config.use_sandbox()`` or ``import test_settings``."""
    return not is_type_checking(statement) and any(map(_runs_other_code, _parts(statement)))


def _may_register(statement: ast.stmt, registries: set[str]) -> bool:
    """Return whether one of these names decorates a definition or is its base class, as for a handler or a table."""
    parts: list[ast.AST] = []
    for definition in module_level(ast.Module([statement], type_ignores=[])):
        if isinstance(definition, Definition | ast.ClassDef):
            parts += definition.decorator_list
        if isinstance(definition, ast.ClassDef):
            parts += [*definition.bases, *definition.keywords]
    return any(names_in(part) & registries for part in parts)


def _parts(statement: ast.stmt) -> list[ast.stmt]:
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        return []
    return [statement, *module_level(statement)]


def _changes_state(statement: ast.stmt) -> bool:
    match statement:
        case ast.Expr(value=ast.Call()) | ast.AugAssign():
            return True
        case ast.Assign(targets=targets) | ast.Delete(targets=targets):
            return any(contains(target, ast.Attribute, ast.Subscript) for target in targets)
        case ast.AnnAssign(target=ast.Attribute() | ast.Subscript()):
            return True
    return False


def _runs_other_code(statement: ast.stmt) -> bool:
    match statement:
        case ast.Assign(value=value) | ast.AnnAssign(value=ast.expr() as value):
            return contains(value, ast.Call) and _OPTIONS.isdisjoint(defined_names(statement))
        case ast.Import() | ast.ImportFrom():
            return not packages_of(statement) <= sys.stdlib_module_names
        case ast.Delete():  # it may run a finalizer
            return True
    return False


def _needs_fencepost(statement: ast.stmt, statements: Sequence[ast.stmt]) -> bool:
    needed = select(statements, (), [statement])
    imports = [part for each in needed for part in _parts(each) if isinstance(part, Import)]
    return any(_uses_fencepost(name) for each in imports for name in _modules_of(each))


def _modules_of(statement: Import) -> list[str]:
    """Return the names of the modules that an import may load."""
    if isinstance(statement, ast.Import):
        return [alias.name for alias in statement.names]
    return [statement.module or "", *(f"{statement.module}.{alias.name}" for alias in statement.names)]


def _uses_fencepost(module_name: str) -> bool:
    """Return whether a module is part of Fencepost or refers to it, as a module with a shared model does."""
    values = list(getattr(sys.modules.get(module_name), "__dict__", {}).values())
    origins = [module_name, *(origin for value in values for origin in _origins(value))]
    return any(origin.partition(".")[0] == "fencepost" for origin in origins)


def _origins(value: object) -> list[str]:
    """Return the name of a module, or the modules that define a class or the class of an object, and its bases."""
    # Not ``isinstance``, which would make a lazy proxy such as Django's settings load its object.
    if type(value) is ModuleType:
        return [value.__name__]
    cls = value if issubclass(type(value), type) else type(value)
    return [str(base.__module__) for base in getattr(cls, "__mro__", ())]
