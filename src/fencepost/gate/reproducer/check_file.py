"""The source of a check file, prepared for pasting into a reproducer."""

import ast
import builtins
import copy
import keyword
import sys
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from importlib.util import resolve_name
from pathlib import Path
from types import ModuleType

from fencepost.gate.reproducer.dependencies import Import, defined_names, is_main_guard, remove_annotations, select
from fencepost.gate.reproducer.imports import import_by_file_name, packages_of
from fencepost.gate.reproducer.inliner import can_inline
from fencepost.gate.reproducer.lines import parse, unparse
from fencepost.gate.reproducer.renaming import imported_name, rename, unused_name
from fencepost.gate.reproducer.setup import has_side_effect, may_have_side_effect, setup_in
from fencepost.gate.target.functions import CheckFunction, function_of
from fencepost.gate.target.syntax import module_level, names_in, syntax_tree
from fencepost.storage.interception.failpoints import reach

WRITER_MODULES = frozenset(
    {"anyio", "asyncio", "contextlib", "gc", "multiprocessing", "os", "signal", "tempfile", "time", "urllib"}
)
"""The modules that generated lines may use, whether or not the check file imports them."""

INERT_PACKAGES = sys.stdlib_module_names | {"anyio", "asyncpg", "fencepost", "pg8000", "psycopg", "psycopg2", "redis"}
"""Importing these neither configures other code, nor reads the address of a database from the environment."""

ADAPTERS = Path(__file__).parents[1] / "exercises"
"""The directory with the check files of the exercises, which are Fencepost's own."""

FILE_NAME_PREFIXES = ("check_", "test_")
MEANINGLESS_NAMES = {"self", "cls", "first"}  # ``signature_or_guess`` makes up the last one


@dataclass(frozen=True)
class Dependencies:
    """What must precede some lines of a reproducer."""

    imports: list[Import]
    """These may be sorted."""
    definitions: list[str]
    """The other statements, and any import that must follow one of them."""


class CheckFile:
    """The statements of an imported check file, with names that cannot hide anything that a reproducer uses.

    ``tool_names`` are the names that a reproducer may import from Fencepost.
    """

    def __init__(self, module: ModuleType, operations: Iterable[str], tool_names: Collection[str]) -> None:
        self.module = module
        self.subject = _subject(module)
        """What the file is about: ``shop`` for ``check_shop.py``."""
        functions = [function_of(module, name) for name in operations if callable(getattr(module, name, None))]
        self.handle_name = _handle_name(functions, self.subject)
        """What the file calls its handle."""

        self._statements = _pasteable_statements(module)
        reserved = {*vars(builtins), *WRITER_MODULES, *tool_names}
        self._new_names = self._choose_new_names(reserved)
        rename(self._statements, self._new_names)
        self._setup = setup_in(self._statements)
        self.taken_names = {*reserved, *keyword.kwlist, *vars(module), *self._new_names.values()}
        """The names that a reproducer must not give to a variable of its own."""
        for function in functions:
            if function.definition and can_inline(function):
                # Such as the variable of a comprehension, which would hide a handle of the same name.
                self.taken_names |= names_in(function.definition) - {each.name for each in function.parameters}

    @property
    def has_setup(self) -> bool:
        """Whether the file does more on import than to define names."""
        return bool(self._setup)

    def defines(self, name: str) -> bool:
        return hasattr(self.module, name)

    def name_of(self, name: str) -> str:
        """Return what a reproducer calls this global variable of the check file."""
        return self._new_names.get(name, name)

    def function(self, name: str) -> CheckFunction:
        """Describe a function of the check file, with the names that it has in a reproducer."""
        function = function_of(self.module, name)
        definition = copy.deepcopy(function.definition)
        if definition is not None:
            _make_pasteable(definition, self.module)
            rename([definition], self._new_names)
        return replace(function, name=self.name_of(name), definition=definition)

    def dependencies(
        self, lines: Iterable[str], extra_imports: Iterable[str] = (), *, with_setup: bool = True
    ) -> Dependencies:
        """Return what these lines need from the check file, from ``WRITER_MODULES`` and from ``extra_imports``."""
        defined = {name for statement in self._statements for name in defined_names(statement)}
        modules = [f"import {name}" for name in sorted(WRITER_MODULES - defined - {"urllib"})]
        statements = [*parse([*modules, "import urllib.parse"]).body, *self._statements]
        imported = set(unparse(statement for statement in statements if isinstance(statement, Import)))
        statements += parse(line for line in extra_imports if line not in imported).body  # these may need the setup
        setup = self._setup if with_setup else []
        future = [each for each in statements if isinstance(each, ast.ImportFrom) and each.module == "__future__"]
        selected = select(statements, names_in(parse(lines)), [*future, *setup])

        imports: list[Import] = []
        others: list[ast.stmt] = []
        for statement in selected:
            if isinstance(statement, Import) and _can_be_sorted(statement, imports, others):
                imports.append(statement)
            else:
                others.append(statement)
        return Dependencies(imports, unparse(others))

    def _choose_new_names(self, reserved: set[str]) -> dict[str, str]:
        """Return a new name for each reserved name that the file binds to something else, such as ``open``."""
        defined = {name for statement in self._statements for name in defined_names(statement)}
        harmless = set()
        for statement in module_level(ast.Module(self._statements, type_ignores=[])):
            if isinstance(statement, ast.Import):
                harmless |= {imported_name(alias) for alias in statement.names if not alias.asname}

        taken = reserved | defined
        new_names = {}
        for name in sorted((defined & reserved) - harmless):
            if not name.startswith("__"):
                new_names[name] = unused_name(f"open_{self.handle_name}" if name == "open" else name, taken)
                taken.add(new_names[name])
        return new_names


def _subject(module: ModuleType) -> str:
    stem = Path(module.__file__ or "").stem
    for prefix in FILE_NAME_PREFIXES:
        stem = stem.removeprefix(prefix)
    return stem if stem.isidentifier() else "data"


def _handle_name(functions: Sequence[CheckFunction], subject: str) -> str:
    """Return the most common first parameter of the operations, or else the subject of the file."""
    first_parameters = [function.parameters[0].name.strip("_") for function in functions if function.parameters]
    counts = Counter(name for name in first_parameters if name.isidentifier() and name not in MEANINGLESS_NAMES)
    return max(counts, key=counts.__getitem__, default=subject)


def _pasteable_statements(module: ModuleType) -> list[ast.stmt]:
    """Return a copy of the statements that run on import, which means the same in a file elsewhere."""
    tree = copy.deepcopy(syntax_tree(module))
    _make_pasteable(tree, module)
    statements: list[ast.stmt] = []
    for statement in tree.body:
        match statement:
            case ast.AnnAssign(target=ast.Name(id=name)) if (
                name in sys.modules and getattr(module, name, None) is sys.modules[name]
            ):
                # The check file of an exercise only declares the solution, and the loader supplies that module.
                statements.insert(0, ast.Import([import_by_file_name(name)]))
            case ast.Import(names=aliases):  # each module may belong in another block of imports
                statements += [ast.Import([alias]) for alias in aliases]
            case _ if not is_main_guard(statement):
                statements.append(statement)
    return statements


def _make_pasteable(tree: ast.AST, module: ModuleType) -> None:
    """Change code in place for a reproducer, which is in another directory, and has no use for Fencepost's hook."""
    if Path(module.__file__ or "").parent == ADAPTERS:
        remove_annotations(tree)  # they would make a standalone reproducer import Fencepost
    hook_names = {name for name, value in vars(module).items() if value is reach}

    class Resolver(ast.NodeTransformer):
        def visit_ImportFrom(self, node: ast.ImportFrom) -> ast.AST:
            if node.level:
                node.module = resolve_name("." * node.level + (node.module or ""), module.__package__)
                node.level = 0
            return node

        def visit_Name(self, node: ast.Name) -> ast.AST:
            return ast.Constant(module.__file__) if node.id == "__file__" else node

        def visit_Call(self, node: ast.Call) -> ast.AST:
            node.keywords = [each for each in node.keywords if ast.unparse(each.value) not in hook_names]
            return self.generic_visit(node)

    Resolver().visit(tree)


def _can_be_sorted(statement: Import, imports: Sequence[Import], others: Sequence[ast.stmt]) -> bool:
    """Return whether an import can join the earlier ``imports``, ahead of the ``others``.

    It may depend on what precedes it, as the models of Django do on ``django.setup()`` or on an import that calls that.
    """
    packages = packages_of(statement)
    if packages <= {*sys.stdlib_module_names, "fencepost"}:
        return True
    if any(has_side_effect(other) or may_have_side_effect(other) for other in others):
        return False
    return packages <= INERT_PACKAGES or all(packages_of(each) <= INERT_PACKAGES for each in imports)
