"""Makes the affected code of a module report when it is entered.

A profiler would slow down every call of every test. Instead, the module is compiled with one more statement at the
start of each affected function, much as pytest rewrites assertions.
"""

import ast
import functools
from collections.abc import Callable
from importlib.machinery import SourceFileLoader
from types import CodeType, ModuleType
from typing import Any

from fencepost.program.attributes import patch_permanently
from fencepost.web.recording.edits.functions import Function
from fencepost.web.recording.edits.impact import Impact

NOTE_CALL = "@fencepost_note_call"
"""A global of each marked module. No source can have this name."""


class MarkingLoader(SourceFileLoader):
    """A loader that neither reads nor writes cached bytecode."""

    def __init__(self, original: SourceFileLoader, file: str, impact: Impact, note_call: Callable[[str], None]) -> None:
        super().__init__(original.name, original.path)
        self._file = file
        self._impact = impact
        self._note_call = note_call

    def get_code(self, _name: str) -> CodeType:
        return self.source_to_code(self.get_data(self.path), self.path)

    def source_to_code(self, data: bytes, path: str) -> CodeType:  # type: ignore[override]  # it gets only a file's bytes
        """Compile a source with its marks. The trial of a fix calls this, too, to recognize the loaded functions."""
        module = ast.parse(data, path)
        for node in module.body:
            if isinstance(node, Function | ast.ClassDef) and node.name in self._impact.code[self._file]:
                _mark(node, f"{self._file}::")
        return compile(module, path, "exec", dont_inherit=True)

    def exec_module(self, module: ModuleType) -> None:
        patch_permanently(module, NOTE_CALL, self._note_call, create=True)
        super().exec_module(module)
        for name in self._impact.code[self._file]:
            place = f"{self._file}::{name}"
            value = vars(module).get(name)
            if place in self._impact.entry_points and isinstance(value, type):
                _mark_instances(value, functools.partial(self._note_call, place))


def _mark(node: ast.AST, prefix: str) -> None:
    """Mark each function in a node. That includes nested ones, which may be called long after their definition."""
    if isinstance(node, Function):
        _insert_call(node, prefix + node.name)
    if isinstance(node, Function | ast.ClassDef):
        prefix += f"{node.name}."
    for child in ast.iter_child_nodes(node):
        _mark(child, prefix)


def _insert_call(function: Function, place: str) -> None:
    index = 0 if ast.get_docstring(function) is None else 1
    call = ast.Expr(ast.Call(ast.Name(NOTE_CALL, ast.Load()), [ast.Constant(place)], []))
    for node in ast.walk(call):
        ast.copy_location(node, function.body[min(index, len(function.body) - 1)])
    function.body.insert(index, call)


def _mark_instances(cls: Any, note_call: Callable[[], None]) -> None:
    """Make a class report each new instance.

    A view or a command may inherit every method that its test runs, but each unit creates an instance.
    """
    if not (hasattr(cls, "as_view") or hasattr(cls, "run_from_argv")):
        note_call()  # no other class is known to work that way, so it counts as used by the import
    elif "__init__" not in vars(cls):

        @functools.wraps(cls.__init__)
        def initialize(self: Any, /, *arguments: Any, **options: Any) -> None:
            note_call()
            super(cls, self).__init__(*arguments, **options)

        patch_permanently(cls, "__init__", initialize)
