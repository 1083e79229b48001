"""Makes the affected code of a module report when it is used.

A profiler would slow down every call of every test. Instead, the module is compiled with one more statement at the
start of each affected function, much as pytest rewrites assertions. An affected route is wrapped in a call.
"""

import ast
from collections.abc import Callable, Mapping
from dataclasses import astuple, dataclass
from importlib.machinery import SourceFileLoader
from types import CodeType, ModuleType
from typing import Any, Protocol

from fencepost.base.patching.attributes import patch_permanently
from fencepost.base.patching.functions import code_within, functions_of
from fencepost.web.recording.edits.definitions import DefinitionKind, Function, only_returns
from fencepost.web.recording.edits.impact import Impact

MARKS = "_@fencepost_marks"
"""The global through which a marked module reports. No source can have this name, and ``import *`` skips it."""

_Position = tuple[int, int]
"""The line and the column at which a node begins."""


@dataclass(frozen=True)
class Mark:
    """A point in the affected code."""

    place: str
    """The function or the route."""
    edit: str
    """The edit that affects it."""
    is_for_requests: bool
    """Whether it matters only if a request passes it. Otherwise its code may also leave a callback behind."""
    only_uses_data: bool = False
    """Whether its code is as it was and calls no changed code, but uses an affected model or template."""
    may_run_on_import: bool = False
    """Whether its function only returns. On import, the result goes to a definition that the analysis has followed."""


class Observer(Protocol):
    def note_mark(self, mark: Mark) -> None: ...

    def note_model(self, model: type, edit: str) -> None: ...


class MarkingLoader(SourceFileLoader):
    """A loader that neither reads nor writes cached bytecode."""

    def __init__(self, original: SourceFileLoader, file: str, impact: Impact, observer: Observer) -> None:
        super().__init__(original.name, original.path)
        self._impact = impact
        self._observer = observer
        self._definitions = [each for each in impact.code if each.file == file]
        self._marks: dict[_Position, Mark] = {}
        for definition in self._definitions:
            edit = impact.code[definition]
            uses_only_data = definition not in impact.callers
            for place, node in definition.functions():
                self._marks[_position_of(node)] = Mark(place, edit, uses_only_data, uses_only_data, only_returns(node))
            if definition.kind is DefinitionKind.ROUTE:
                self._marks[_position_of(definition.node)] = Mark(str(definition), edit, uses_only_data, uses_only_data)

    def get_code(self, _name: str) -> CodeType:
        return self.source_to_code(self.get_data(self.path), self.path)

    def source_to_code(self, data: bytes, path: str) -> CodeType:  # type: ignore[override]  # it gets only a file's bytes
        """Compile a source with its marks. The retest of a fix calls this, too, to recognize the loaded functions."""
        module = _Marker(self._marks).visit(ast.parse(data, path))
        return compile(module, path, "exec", dont_inherit=True)

    def exec_module(self, module: ModuleType) -> None:
        patch_permanently(module, MARKS, _Reporter(self._observer), create=True)
        super().exec_module(module)
        self._mark_classes(module)

    def adopt(self, module: ModuleType) -> None:
        """Mark a module that is loaded already, unless it differs from its source, or has built an affected route."""
        source = self.get_data(self.path)
        plain = compile(source, self.path, "exec", dont_inherit=True)
        marked = dict(zip(code_within(plain), code_within(self.source_to_code(source, self.path)), strict=True))
        own = [each for each in functions_of(self.path) if each.__globals__ is vars(module)]
        has_routes = any(each.kind is DefinitionKind.ROUTE for each in self._definitions)
        if has_routes or not all(each.__code__ in marked for each in own):
            return
        patch_permanently(module, MARKS, _Reporter(self._observer), create=True)
        patch_permanently(module, "__loader__", self)
        patch_permanently(module.__spec__, "loader", self)  # a traceback warns if the two differ
        for function in own:
            patch_permanently(function, "__code__", marked[function.__code__])
        self._mark_classes(module)

    def _mark_classes(self, module: ModuleType) -> None:
        for definition in self._definitions:
            value = vars(module).get(definition.name)
            if definition.kind not in (DefinitionKind.CLASS, DefinitionKind.MODEL) or not isinstance(value, type):
                continue
            edit = self._impact.code[definition]
            self._observer.note_model(value, edit)
            if definition in self._impact.views:
                only_uses_data = definition not in self._impact.callers
                mark = Mark(str(definition), edit, is_for_requests=True, only_uses_data=only_uses_data)
                _mark_instances(value, self._observer.note_mark, mark)


@dataclass(frozen=True)
class _Reporter:
    """What the marked code calls, with the fields of a ``Mark``. Any module's reporter will do for any other."""

    observer: Observer

    def enter(self, mark: tuple[str, str, bool, bool]) -> None:
        """Report the call of a function."""
        self.observer.note_mark(Mark(*mark))

    def route(self, mark: tuple[str, str, bool, bool], route: Any) -> Any:
        """Return a route of Django, which now reports each path that matches."""
        resolve = getattr(route, "resolve", None)
        if resolve is None:  # it only has the name of a route, so it counts as code that has run on import
            self.enter(mark)
            return route

        def resolve_and_report(path: str) -> object:
            match = resolve(path)
            if match:
                self.enter(mark)
            return match

        patch_permanently(route, "resolve", resolve_and_report)
        return route


class _Marker(ast.NodeTransformer):
    """Adds the calls of a ``_Reporter`` to a module."""

    def __init__(self, marks: Mapping[_Position, Mark]) -> None:
        self._marks = marks

    def visit_FunctionDef(self, node: Function) -> Function:
        self.generic_visit(node)
        if mark := self._marks.get(_position_of(node)):
            index = 0 if ast.get_docstring(node) is None else 1
            neighbor = node.body[min(index, len(node.body) - 1)]
            call = _call("enter", mark, neighbor)
            node.body.insert(index, ast.copy_location(ast.Expr(call), call))
        return node

    def visit_AsyncFunctionDef(self, node: ast.AsyncFunctionDef) -> Function:
        return self.visit_FunctionDef(node)

    def visit_Call(self, node: ast.Call) -> ast.Call:
        self.generic_visit(node)
        mark = self._marks.get(_position_of(node))
        if mark is None:
            return node
        call = _call("route", mark, node)
        call.args.append(node)
        return call


def _position_of(node: ast.stmt | ast.expr) -> _Position:
    return node.lineno, node.col_offset


def _call(method: str, mark: Mark, neighbor: ast.stmt | ast.expr) -> ast.Call:
    """Return a call at the start of a node. With that node's whole span, coverage would count its last line."""
    line, column = _position_of(neighbor)
    location = ast.Pass(lineno=line, end_lineno=line, col_offset=column, end_col_offset=column)
    function = ast.Attribute(ast.Name(MARKS, ast.Load()), method, ast.Load())
    call = ast.Call(function, [ast.Tuple(list(map(ast.Constant, astuple(mark))), ast.Load())], [])
    for node in ast.walk(call):
        ast.copy_location(node, location)
    return call


def _mark_instances(cls: Any, note_mark: Callable[[Mark], None], mark: Mark) -> None:
    """Make a class report each use of an instance, since a view or a command may inherit every method that it runs."""
    own = vars(cls).get("__getattribute__")

    def get_attribute(self: Any, name: str) -> Any:
        note_mark(mark)
        return own(self, name) if own else super(cls, self).__getattribute__(name)

    patch_permanently(cls, "__getattribute__", get_attribute)
