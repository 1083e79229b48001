"""Sees which of the changed functions a request runs.

A profiler would slow down every call of every test. Instead, a changed module is compiled with one more statement at
the start of each changed function, much as pytest rewrites assertions. So the watch must be installed before the
project is imported.
"""

import ast
import contextlib
import sys
import traceback
from collections import Counter
from collections.abc import Iterator, Sequence
from fnmatch import fnmatch
from importlib.machinery import ModuleSpec, SourceFileLoader
from pathlib import Path, PurePosixPath
from types import CodeType, ModuleType

from fencepost.web.edits.functions import Function, changed_functions
from fencepost.web.edits.git import ChangedFile

_NOTE_CALL = "@fencepost_note_call"
"""The name of a global that no source can have."""
_IMPORT_SYSTEM = "<frozen importlib._bootstrap>"
_SHARED_MODULES = frozenset({"alembic", "conftest", "migrations", "models", "settings"})
"""Names of modules and packages that shape all requests. The tests do not even import some of them."""
_CONFIGURATION = ("*.cfg", "*.env", "*.ini", "*.lock", "*.sql", "*.toml", "*.yaml", "*.yml", "*requirements*.txt")


class Watch:
    """It is a finder for ``sys.meta_path``."""

    def __init__(self, revision: str, files: Sequence[ChangedFile], test_patterns: Sequence[str]) -> None:
        self.revision = revision
        self.reason_for_all = ""
        """If so, why any request may be affected from now on."""
        self.calls: Counter[str] = Counter()
        """Of the changed functions in the modules that have been imported, by ``file::function``."""
        self.test: Path | None = None
        """The file of the test that is running, or that has run last."""
        self._tests: set[Path] = set()
        self._modules: dict[Path, ChangedFile] = {}
        for file in files:
            name = PurePosixPath(file.name)
            if any(map(name.match, test_patterns)):
                self._tests.add(file.path)
            elif _is_shared(name):
                self._select_all(f"{name} has changed")
            elif name.suffix == ".py":
                self._modules[file.path] = file
        self._stems = {path.parent.name if path.stem == "__init__" else path.stem for path in self._modules}

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        for name, module in list(sys.modules.items()):
            if name.rpartition(".")[2] in self._stems and (file := self._file_of(getattr(module, "__spec__", None))):
                self._select_all(f"{file.name} has changed, and is imported before pytest starts")
        sys.meta_path.insert(0, self)
        try:
            yield
        finally:
            with contextlib.suppress(ValueError):  # a test may have replaced the list
                sys.meta_path.remove(self)

    @property
    def selects_any_request(self) -> bool:
        """A test that has changed may lead a request down another branch."""
        return bool(self.reason_for_all) or self.test in self._tests

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name.rpartition(".")[2] not in self._stems:
            return None
        others = sys.meta_path[sys.meta_path.index(self) + 1 :]
        spec = next(filter(None, (finder.find_spec(name, path, target) for finder in others)), None)
        if spec is not None and (file := self._file_of(spec)):
            if type(spec.loader) is SourceFileLoader:
                spec.loader = _MarkingLoader(name, spec.loader.path, file, self)
            else:
                self._select_all(f"{file.name} has changed, and another tool compiles it")
        return spec

    def mark(self, module: ast.Module, file: ChangedFile) -> None:
        """Make the changed functions of a module report their calls."""
        functions = None
        with contextlib.suppress(SyntaxError, ValueError):  # of the old version
            functions = changed_functions(ast.parse(file.old_source), module)
        if functions is None:
            self._select_all(f"{file.name} has changed outside of its functions")
        for function, name in (functions or {}).items():
            place = f"{file.name}::{name}"
            self.calls[place] += 0
            for each in list(ast.walk(function)):  # what a function returns may be called long after it
                if isinstance(each, Function):
                    _insert_call(each, place)

    def note_call(self, place: str) -> None:
        self.calls[place] += 1
        if not self.reason_for_all and (self.test is None or _is_importing()):
            self._select_all(f"{place} has changed, and runs when the application is loaded")

    def _select_all(self, reason: str) -> None:
        self.reason_for_all = self.reason_for_all or reason

    def _file_of(self, spec: ModuleSpec | None) -> ChangedFile | None:
        return self._modules.get(Path(spec.origin).resolve()) if spec and spec.origin else None


class _MarkingLoader(SourceFileLoader):
    """It neither reads nor writes cached bytecode."""

    def __init__(self, name: str, path: str, file: ChangedFile, watch: Watch) -> None:
        super().__init__(name, path)
        self._file = file
        self._watch = watch

    def get_code(self, _name: str) -> CodeType:
        module = ast.parse(self.get_data(self.path), self.path)
        self._watch.mark(module, self._file)
        return compile(module, self.path, "exec", dont_inherit=True)

    def exec_module(self, module: ModuleType) -> None:
        setattr(module, _NOTE_CALL, self._watch.note_call)
        super().exec_module(module)


def _is_shared(name: PurePosixPath) -> bool:
    if name.suffix == ".py":
        return not _SHARED_MODULES.isdisjoint(name.with_suffix("").parts)
    return any(fnmatch(str(name), pattern) for pattern in _CONFIGURATION)


def _insert_call(function: Function, place: str) -> None:
    index = 0 if ast.get_docstring(function) is None else 1
    call = ast.Expr(ast.Call(ast.Name(_NOTE_CALL, ast.Load()), [ast.Constant(place)], []))
    for node in ast.walk(call):
        ast.copy_location(node, function.body[min(index, len(function.body) - 1)])
    function.body.insert(index, call)


def _is_importing() -> bool:
    return any(frame.f_code.co_filename == _IMPORT_SYSTEM for frame, _ in traceback.walk_stack(None))
