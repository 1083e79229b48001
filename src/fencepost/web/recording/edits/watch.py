"""Sees which tests enter the code that an edit affects.

A test counts as a whole, with its fixtures and its threads: what the edit does in one place may change the rows that
another request finds, or show that the race of an earlier one does harm.
"""

import contextlib
import inspect
import sys
import traceback
from collections.abc import Generator, Iterator, Sequence
from importlib.machinery import ModuleSpec, SourceFileLoader
from pathlib import Path
from types import ModuleType

import pytest

from fencepost.web.data.results import Results
from fencepost.web.recording.edits.impact import Impact
from fencepost.web.recording.edits.marks import NOTE_CALL, MarkingLoader
from fencepost.web.recording.edits.references import module_of

_IMPORT_SYSTEM = "<frozen importlib._bootstrap>"


class Watch:
    """A finder for ``sys.meta_path``, and a pytest plugin. Install it before the project is imported."""

    def __init__(self, root: Path, impact: Impact) -> None:
        self.is_idle = impact == Impact()
        """Whether no test can be affected."""
        self._root = root
        self._impact = impact
        self._reason_for_all = impact.reason_for_all
        self._fixtures = set(impact.fixtures)
        self._stems = set(map(module_of, impact.code))
        self._checked_modules: set[str] = set()
        self._have_tests_begun = False
        self._calls: set[str] = set()
        """The marks that the current test has passed."""

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        sys.meta_path.insert(0, self)
        try:
            yield
        finally:
            with contextlib.suppress(ValueError):  # a test may have replaced the list
                sys.meta_path.remove(self)

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name.rpartition(".")[2] not in self._stems:
            return None
        others = sys.meta_path[sys.meta_path.index(self) + 1 :]
        spec = next(filter(None, (finder.find_spec(name, path, target) for finder in others)), None)
        if spec is not None and type(spec.loader) is SourceFileLoader:
            origin = Path(spec.loader.path)
            files = self._files_of(name, origin)
            if len(files) == 1 and _have_same_content(origin, self._root / files[0]):
                spec.loader = MarkingLoader(spec.loader, files[0], self._impact, self._note_call)
        return spec

    def pytest_runtest_logstart(self) -> None:
        self._have_tests_begun = True

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, request: pytest.FixtureRequest) -> Generator[None, object, object]:
        """Note a fixture that enters affected code and outlives its test, since it affects later tests, too."""
        earlier = self._calls
        self._calls = set()
        try:
            return (yield)
        finally:
            if self._calls and request.fixturename and request.scope != "function":
                self._fixtures.add(request.fixturename)
            self._calls |= earlier

    def end_test(self, item: pytest.Item, results: Results) -> bool:
        """Return whether the edits may affect a test. If not, its results list its endpoints only as unaffected."""
        self._check_marks()
        calls = self._calls
        self._calls = set()
        writers = {name for name, endpoint in results.endpoints.items() if endpoint.writing_requests}
        results.edits.functions |= self._impact.functions
        if writers:
            results.edits.reached |= calls & self._impact.functions
        if self._reason_for_all:
            results.edits.reasons_for_all.add(self._reason_for_all)
        if self._reason_for_all or calls or self._has_affected_source(item):
            return True
        results.edits.unaffected |= writers
        results.endpoints.clear()
        return False

    def _has_affected_source(self, item: pytest.Item) -> bool:
        path = item.path.resolve()
        if not isinstance(item, pytest.Function) or not path.is_relative_to(self._root):
            return True  # the analysis has not read this test
        file = path.relative_to(self._root).as_posix()
        places = {file, *(f"{file}::{node.name.partition('[')[0]}" for node in item.listchain())}
        return bool(places & self._impact.tests or self._fixtures.intersection(item.fixturenames))

    def _note_call(self, place: str) -> None:
        self._calls.add(place)
        if not self._reason_for_all and (not self._have_tests_begun or _is_importing()):
            self._reason_for_all = f"an edit affects {place}, which is used when the application is loaded"

    def _check_marks(self) -> None:
        """Look for affected modules that lack their marks.

        A module has none if it was imported early, compiled by another tool, or taken from a different copy.
        """
        for name in sorted(set(sys.modules) - self._checked_modules):
            self._checked_modules.add(name)
            module = sys.modules.get(name)
            origin = inspect.getattr_static(module, "__file__", None)  # `getattr` would load a lazy module
            if not isinstance(origin, str) or inspect.getattr_static(module, NOTE_CALL, None):
                continue
            for file in self._files_of(name, Path(origin)):
                reason = f"an edit affects {file}, whose calls cannot be watched in {origin}"
                self._reason_for_all = self._reason_for_all or reason

    def _files_of(self, module: str, origin: Path) -> list[str]:
        """Return the affected files of which a module may be the original or an installed copy."""
        stems = {module.rpartition(".")[2], module_of(str(origin))} & self._stems
        if not stems:
            return []
        paths = {file: self._root / file for file in self._impact.code if module_of(file) in stems}
        return [file for file, path in paths.items() if _can_import(path, module) or _have_same_content(path, origin)]


def _can_import(path: Path, module: str) -> bool:
    """Return whether a file has this name if the directory of its outermost package is in ``sys.path``."""
    names = tuple(module.split("."))
    parts = (path.parent if path.stem == "__init__" else path.with_suffix("")).parts
    return parts[-len(names) :] == names and not Path(*parts[: -len(names)], "__init__.py").exists()


def _have_same_content(one: Path, other: Path) -> bool:
    try:
        return one.read_bytes() == other.read_bytes()
    except OSError:  # as for a module in a ZIP file
        return False


def _is_importing() -> bool:
    return any(frame.f_code.co_filename == _IMPORT_SYSTEM for frame, _ in traceback.walk_stack(None))
