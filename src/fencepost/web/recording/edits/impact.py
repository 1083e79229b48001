"""Works out from the source which code can lead to an edit.

That a test has not run a changed function proves little, because a replay takes other paths: it commits, loses a race,
and talks to PostgreSQL. But each of those paths branches off in code that the test does run. So a top-level function or
class is *affected* if it has changed, or if it mentions an affected one. A test that enters none cannot reach the edit.

That holds only for code that is reached by its name. Anything else *escapes*, and then every test is affected.

Invariants
----------
- Each edit is to a function or to an inert file, or it escapes.
- Each affected statement is an entry point, or is used only by other affected statements, or it escapes.
- The lists of inert files and of entry points allow narrowing. What they lack costs time, but no finding.
"""

import ast
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import PurePosixPath

from fencepost.web.recording.edits.functions import (
    Function,
    changed_functions,
    last_name,
    parse,
    registering_decorators,
)
from fencepost.web.recording.edits.git import WorkingTree
from fencepost.web.recording.edits.references import References, Statement, module_of

_INERT_FILES = (
    *("*.md", "*.rst", "LICENSE*", ".gitignore"),
    *("*.css", "*.scss", "*.js", "*.jsx", "*.ts", "*.tsx", "*.vue", "*.ico", "*.jpg", "*.png", "*.svg"),
    *("*.log", "*.pyc", ".coverage", ".coverage.*"),
)
"""Documentation, what only a browser reads, and what a test run leaves behind."""
_SHARED_MODULES = frozenset({"alembic", "migrations", "models", "settings"})
"""Modules and packages that a framework uses on behalf of any request."""
_MODEL_NAMES = frozenset({"Column", "Model", "Relationship", "mapped_column"})
"""The names that suggest that a class is a model. A relation yields its instances to code that never names it."""
_ROUTE_NAMES = ({"urlpatterns"}, {"as_view"}, {"router", "register"})
_ENTRY_DECORATORS = frozenset(
    {"api_route", "delete", "get", "patch", "post", "put", "route"}
    | {"actor", "command", "db_periodic_task", "db_task", "job", "periodic_task", "shared_task", "task"}
)


@dataclass
class Impact:
    """What the edits can affect. Files are relative to the root of the repository."""

    reason_for_all: str = ""
    """Why the edits may affect any test, or empty."""
    functions: set[str] = field(default_factory=set)
    """The changed functions of the application, as ``file::function``."""
    code: dict[str, set[str]] = field(default_factory=dict)
    """The affected functions and classes of the application, by file."""
    entry_points: set[str] = field(default_factory=set)
    """The affected functions and classes with which a unit begins, as ``file::name``."""
    tests: set[str] = field(default_factory=set)
    """The affected tests, each as ``file`` or ``file::name``."""
    fixtures: set[str] = field(default_factory=set)


def impact_of(tree: WorkingTree, test_patterns: Sequence[str], unit_functions: Sequence[str] = ()) -> Impact:
    """Return what the edits can affect. ``unit_functions`` has the paths of ``fencepost_functions``."""
    try:
        return _Analysis(tree, test_patterns, unit_functions).run()
    except _Escape as escape:
        return Impact(reason_for_all=str(escape))


class _Escape(Exception):
    """An edit may affect any test. The message says why."""


class _Analysis:
    """One search from the edits to the code that can reach them."""

    def __init__(self, tree: WorkingTree, test_patterns: Sequence[str], unit_functions: Sequence[str]) -> None:
        self._tree = tree
        self._test_patterns = test_patterns
        self._unit_functions = {path.replace(":", ".").rpartition(".")[2] for path in unit_functions}
        self._references = References()
        self._impact = Impact()

    def run(self) -> Impact:
        files = [file for file in self._tree.changed if not _matches(file, _INERT_FILES)]
        tests = [file for file in files if self._is_test_file(file)]
        edits = [(file, name) for file in files if file not in tests for name in sorted(self._edits_in(file))]
        if tests or edits:
            self._read_project()
        for file in tests:
            self._escape(file, f"{file} has changed")
        seen: set[Statement] = set()
        for file, name in edits:
            self._follow(file, name, seen)
        return self._impact

    def _edits_in(self, file: str) -> set[str]:
        if not file.endswith(".py"):
            raise _Escape(f"{file} has changed")
        old = parse(self._tree.changed[file])
        new = parse(self._tree.read(file))
        functions = changed_functions(old, new) if old and new else None
        # Even an empty file can matter: it makes a directory a package.
        if functions is None or not (self._tree.root / file).exists():
            raise _Escape(f"{file} has changed outside of its functions")
        return functions

    def _read_project(self) -> None:
        for file in self._tree.modules:
            if module := parse(self._tree.read(file)):
                self._references.add(file, module)

    def _follow(self, file: str, function: str, seen: set[Statement]) -> None:
        """Add all that leads to a changed function."""
        place = f"{file}::{function}"
        self._impact.functions.add(place)
        queue = deque(each for each in self._references.statements[file] if each.name == function.partition(".")[0])
        while queue:
            statement = queue.popleft()
            if statement in seen:
                continue
            seen.add(statement)
            users = self._references.users_of(statement)
            queue += users
            add = self._add_test_code if self._is_test_code(statement.file) else self._add_application_code
            if how := add(statement, users):
                link = "" if str(statement) == place else f"can be reached from {statement}, which "
                self._escape(statement.file, f"{place} has changed, and {link}{how}")

    def _add_application_code(self, statement: Statement, users: Sequence[Statement]) -> str | None:
        """Return how the statement escapes, if it does."""
        node = statement.node
        if _is_shared(statement):
            return "belongs to the models or the settings"
        if not isinstance(node, Function | ast.ClassDef):
            return None if _is_route(statement) else "runs on import"
        self._impact.code.setdefault(statement.file, set()).add(node.name)
        if _is_entry_point(node, users) or node.name in self._unit_functions:
            self._impact.entry_points.add(str(statement))
            return None
        return _call_without_name(node, [user for user in users if not self._is_test_code(user.file)])

    def _add_test_code(self, statement: Statement, users: Sequence[Statement]) -> str | None:
        """Like ``_add_application_code``. This code needs no marks, since pytest tells which of it a test uses."""
        node = statement.node
        if not isinstance(node, Function | ast.ClassDef):
            return "runs on import"
        self._impact.tests.add(str(statement))
        if _is_fixture(node):
            self._impact.fixtures.add(node.name)
            return None
        return None if node.name.lower().startswith("test") else _call_without_name(node, users)

    def _escape(self, file: str, reason: str) -> None:
        """Give up on following an edit. That affects all tests, or only those of a test file that nothing imports."""
        if not self._is_test_file(file) or module_of(file) in self._references.imported:
            raise _Escape(reason)
        self._impact.tests.add(file)

    def _is_test_file(self, file: str) -> bool:
        """Return whether this is a test file. ``test_settings.py`` has the name of one, but no tests."""
        if not _matches(file, self._test_patterns):
            return False
        return b"def test" in (self._tree.read(file) or self._tree.changed.get(file, b""))

    def _is_test_code(self, file: str) -> bool:
        return _matches(file, [*self._test_patterns, "conftest.py"])


def _call_without_name(node: Function | ast.ClassDef, users: Sequence[Statement]) -> str | None:
    """Return why something other than its users may call a definition, if so."""
    if decorators := registering_decorators(node):
        return f"may be registered by @{last_name(decorators[0])}"
    if not users or any(map(_is_route, users)):
        return "has callers that the source does not show"
    return None


def _is_entry_point(node: Function | ast.ClassDef, users: Sequence[Statement]) -> bool:
    """Return whether this is a view, a task or a command. A framework calls those in a test as it does in a replay."""
    is_routed = any(map(_is_route, users))
    if isinstance(node, ast.ClassDef):
        return is_routed or node.name == "Command"
    takes_request = any(parameter.arg.endswith("request") for parameter in node.args.args[:1])
    return (is_routed and takes_request) or any(last_name(each) in _ENTRY_DECORATORS for each in node.decorator_list)


def _is_route(statement: Statement) -> bool:
    has_code = any(isinstance(node, Function | ast.ClassDef | ast.Lambda) for node in ast.walk(statement.node))
    return not has_code and any(names <= _names_in(statement.node) for names in _ROUTE_NAMES)


def _is_fixture(node: Function | ast.ClassDef) -> bool:
    """Return whether this is a fixture that has the name of its function."""
    parts = [part for each in node.decorator_list if last_name(each) == "fixture" for part in ast.walk(each)]
    return bool(parts) and not any(isinstance(part, ast.keyword) and part.arg == "name" for part in parts)


def _is_shared(statement: Statement) -> bool:
    if isinstance(statement.node, ast.ClassDef) and _MODEL_NAMES & _names_in(statement.node):
        return True
    return not _SHARED_MODULES.isdisjoint(PurePosixPath(statement.file).with_suffix("").parts)


def _names_in(node: ast.AST) -> set[str]:
    return set(map(last_name, ast.walk(node)))


def _matches(file: str, patterns: Sequence[str]) -> bool:
    return any(map(PurePosixPath(file).match, patterns))
