"""Sees which units of the tests use something that an edit affects.

Each unit counts by itself. But affected code that runs outside of any request, such as the factory of an application,
may leave a callback behind. So it affects all later units of its test.

What outlasts a test may also reach other processes, such as the workers of pytest-xdist. So the watch announces its
``Sightings`` before the edit takes effect, and learns those of the others before it judges a test.
"""

import contextlib
import inspect
import os
import sys
import traceback
from collections.abc import Callable, Generator, Hashable, Iterator, Sequence
from importlib.machinery import ModuleSpec, SourceFileLoader
from itertools import takewhile
from pathlib import Path, PurePath
from posix import stat  # tests may replace that of `os`
from types import ModuleType
from typing import Any

import pytest

from fencepost.base.patching.builtins import audit_hook
from fencepost.findings.paths import relative_path
from fencepost.web.data.jobs import Sightings
from fencepost.web.data.project import is_library_file, is_project_frame, is_test_file
from fencepost.web.data.results import Results
from fencepost.web.recording.edits.files import is_mentioned, is_path_of
from fencepost.web.recording.edits.impact import Impact
from fencepost.web.recording.edits.marks import MARKS, Mark, MarkingLoader
from fencepost.web.recording.edits.modules import module_of
from fencepost.web.recording.edits.templates import noting_templates
from fencepost.web.recording.traces import RequestTrace

_IMPORT_SYSTEM = "<frozen importlib._bootstrap>"


class Watch:
    """A finder for ``sys.meta_path``, and a pytest plugin. Install it as early as possible."""

    def __init__(self, root: Path, impact: Impact) -> None:
        self.is_idle = impact == Impact()
        """Whether no request can be affected, whatever the tests do."""
        self.schema_edit = impact.schema_edit
        self._root = root
        self._impact = impact
        self._sightings = Sightings(impact.reason_for_all, impact.fixtures)
        self._announce: Callable[[Sightings], object] = lambda _: None
        self._shared_fixtures: list[str] = []
        """The fixtures that are being set up, and will outlive their test."""
        self._marked_files = {each.file for each in impact.code}
        self._files = self._marked_files | impact.reasons_on_import.keys()
        self._stems = {module_of(file).name for file in self._files}
        self._identities = {identity: file for file in self._files if (identity := _identity_of(root / file))}
        self._real_places = {place: _real_place(root, place) for place in impact.functions}
        self._models: dict[type, str] = {}
        self._arrangements: set[Hashable] = set()
        """The endpoint and the path of each unaffected call that has only prepared the rows of its test."""
        self._checked_modules: set[str] = set()
        self._have_tests_begun = False
        self._running: list[RequestTrace] = []
        self._marks: dict[RequestTrace, dict[Mark, None]] = {}
        """The marks that each unit of the current test has passed, in their order."""
        self._left_behind: dict[Mark, None] = {}
        """The marks that the current test has passed outside of its requests."""
        self._handlers: dict[RequestTrace, str] = {}
        """The first affected function or class that each unit of the current test has entered itself."""

    def affects_all(self) -> bool:
        """Return whether it is known by now that any request is affected."""
        return bool(self.sightings().reason_for_all)

    def sightings(self) -> Sightings:
        self._check_imports()
        return self._sightings

    def announce_to(self, announce: Callable[[Sightings], object]) -> None:
        """Call a function with the sightings whenever they exceed what the source shows, in any thread."""
        self._announce = announce
        if self.sightings() != Sightings(self._impact.reason_for_all, self._impact.fixtures):
            announce(self._sightings)

    def learn(self, sightings: Sightings) -> None:
        """Take note of what other processes have seen."""
        self._sightings = self._sightings.joined(sightings)

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        self._catch_up()
        sys.meta_path.insert(0, self)
        try:
            with contextlib.ExitStack() as stack:
                if self._impact.templates:
                    stack.enter_context(noting_templates(self._note_template))
                if self._impact.files:
                    stack.enter_context(audit_hook(self._note_opened_file, ["open", "sqlite3.connect"]))
                yield
        finally:
            with contextlib.suppress(ValueError):  # a test may have replaced the list
                sys.meta_path.remove(self)

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name.rpartition(".")[2] not in self._stems:
            return None
        others = sys.meta_path[sys.meta_path.index(self) + 1 :]
        spec = next(filter(None, (finder.find_spec(name, path, target) for finder in others)), None)
        if spec is not None:
            spec.loader = self._marking_loader(spec.loader) or spec.loader
        return spec

    def pytest_runtest_logstart(self) -> None:
        self._have_tests_begun = True

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, request: pytest.FixtureRequest) -> Generator[None, object, object]:
        """Note a fixture that enters affected code and outlives its test, since it affects later tests, too."""
        if not request.fixturename or request.scope == "function":
            return (yield)
        self._shared_fixtures.append(request.fixturename)
        try:
            return (yield)
        finally:
            self._shared_fixtures.pop()
            self._check_imports()

    @contextlib.contextmanager
    def following(self, trace: RequestTrace) -> Iterator[None]:
        """Attribute all that happens within the context to a unit. That includes what any other thread does."""
        self._marks[trace] = dict(self._left_behind)
        self._running.append(trace)
        try:
            yield
        finally:
            self._running.remove(trace)

    def note_mark(self, mark: Mark) -> None:
        running = list(self._running)
        for trace in running:
            self._marks.get(trace, {})[mark] = None
            if "::" in mark.place:  # unlike a route or a template
                self._handlers.setdefault(trace, mark.place)
        if mark.is_for_requests:
            return
        is_starting = not self._have_tests_begun or _is_importing()
        if is_starting and mark.may_run_on_import:
            return
        if all(trace.discovered for trace in running):
            self._leave_behind(mark)
        if is_starting and not self._sightings.reason_for_all:
            link = "" if mark.place == mark.edit else f"can be reached from {mark.place}, which "
            self._affect_all(f"{mark.edit} has changed, and {link}is called on start-up by {_line_of_module()}")

    def note_model(self, model: type, edit: str) -> None:
        """Take note of an affected class, which may have a table."""
        self._models[model] = edit

    def end_test(self, item: pytest.Item, test: str, results: Results) -> set[RequestTrace]:
        """Return the units of a test that no edit affects, and take their endpoints out of its results."""
        reason_for_all = self.sightings().reason_for_all
        marks = self._marks
        edit_of_test = self._edit_of_test(item)
        has_marks = bool(self._left_behind) or any(marks.values())
        handlers = self._handlers
        self._marks = {}
        self._left_behind = {}
        self._handlers = {}

        edits = results.edits
        edits.is_idle |= self.is_idle
        edits.functions |= self._impact.functions
        reached = {self._real_places.get(mark.place) for trace in marks if trace.writes for mark in marks[trace]}
        edits.reached |= {place for place, real in self._real_places.items() if real in reached}
        edits.new_endpoints |= {str(trace.ended_as) for trace in handlers if handlers[trace] in self._impact.added}
        tables = self._affected_tables()
        unaffected = set()
        for trace in marks:
            found = [mark.edit for mark in marks[trace]]
            found += [tables[table] for table in sorted(trace.used_tables & tables.keys())]
            edit_of_caller = self._edit_of_caller(trace)
            runs_changed_code = not all(mark.only_uses_data for mark in marks[trace])
            if runs_changed_code or edit_of_caller or (found and self._impact.alters_models):
                edits.changed_endpoints.add(str(trace.ended_as))
            found.append(edit_of_caller)
            # A new test mostly prepares its rows as an earlier one has. A full run would not examine that again.
            arrangement = (trace.ended_as, trace.path) if trace.is_arrangement else None
            if edit := next(filter(None, found), "" if arrangement in self._arrangements else edit_of_test):
                edits.links.setdefault((test, str(trace.ended_as)), edit)
            else:
                unaffected.add(trace)
                self._arrangements.update(filter(None, [arrangement]))
        if reason_for_all:
            edits.reasons_for_all.add(reason_for_all)
            return set()

        affected = {trace.ended_as for trace in marks.keys() - unaffected}
        if has_marks or edit_of_test:  # it is not known what the writers have run that were no units
            affected |= results.endpoints.keys() - {trace.ended_as for trace in marks}
        _leave_out(results, results.endpoints.keys() - affected, unaffected)
        return unaffected

    def _affect_all(self, reason: str) -> None:
        self._note(Sightings(reason))

    def _leave_behind(self, mark: Mark) -> None:
        self._left_behind[mark] = None
        if self._shared_fixtures:
            self._note(Sightings(fixtures=dict.fromkeys(self._shared_fixtures, mark.edit)))

    def _note(self, sightings: Sightings) -> None:
        joined = self._sightings.joined(sightings)
        if joined != self._sightings:
            self._sightings = joined
            self._announce(joined)

    def _marking_loader(self, loader: object) -> MarkingLoader | None:
        if type(loader) is not SourceFileLoader:
            return None
        match self._files_of(loader.name, Path(loader.path)):
            case [file] if file in self._marked_files and _have_same_content(Path(loader.path), self._root / file):
                return MarkingLoader(loader, file, self._impact, self)
        return None

    def _catch_up(self) -> None:
        """Deal with the modules that were imported first, as Django's runner does with the settings and the models."""
        for module in list(sys.modules.values()):
            if loader := self._marking_loader(inspect.getattr_static(module, "__loader__", None)):
                loader.adopt(module)
            origin = str(inspect.getattr_static(module, "__file__", ""))
            if origin.startswith(str(self._root)) and not is_library_file(origin) and os.path.isfile(origin):
                for file in sorted(self._impact.files):
                    if is_mentioned(file, Path(origin).read_bytes()):
                        self._affect_all(f"{file} has changed, and {relative_path(origin)} may have read it on import")

    def _note_opened_file(self, _event: str, arguments: tuple[Any, ...]) -> None:
        """A file that a test opens affects that test. One that the application opens may be cached for any request."""
        path = os.fsdecode(arguments[0]) if isinstance(arguments[0], str | bytes | PurePath) else ""
        name = path.rpartition("/")[2]
        for file in (each for each in self._impact.files if each.rpartition("/")[2] == name):
            if Path(path).resolve().parent.name != (self._root / file).resolve().parent.name:  # it may be installed
                continue
            if self._running or not self._have_tests_begun or _is_importing() or _is_called_by_application():
                self._affect_all(f"{file} has changed, and the tests have opened it")
            self._leave_behind(Mark(file, file, is_for_requests=False))

    def _note_template(self, name: str) -> None:
        for file, edit in self._impact.templates.items():
            if is_path_of(name, file):
                self.note_mark(Mark(file, edit, is_for_requests=True, only_uses_data=True))

    def _affected_tables(self) -> dict[str, str]:
        """Return the edit that affects each table, by its name in lower case."""
        of_models = {table.lower(): edit for model, edit in self._models.items() for table in _tables_of(model)}
        return of_models | self._impact.tables

    def _edit_of_caller(self, trace: RequestTrace) -> str:
        """Return an edit to code that may call a tested function, and may have held its lock, or an empty string."""
        if not trace.discovered or trace.is_arrangement:
            return ""
        return self._impact.callees.get(trace.discovered.name.replace("<locals>.", ""), "")

    def _edit_of_test(self, item: pytest.Item) -> str:
        """Return an edit that affects the source of a test or one of its fixtures, or an empty string."""
        path = item.path.resolve()
        if not isinstance(item, pytest.Function) or not path.is_relative_to(self._root):
            return item.nodeid  # the analysis has not read this test, so it counts as new
        file = path.relative_to(self._root).as_posix()
        places = [file, *(f"{file}::{node.name.partition('[')[0]}" for node in item.listchain())]
        places += [f"{base.__name__}.{item.originalname}" for base in getattr(item.cls, "__mro__", ())]
        edits = [*map(self._impact.tests.get, places), *map(self._sightings.fixtures.get, item.fixturenames)]
        return next(filter(None, edits), "")

    def _check_imports(self) -> None:
        """Look for a newly imported module from which an edit escapes, or that lacks its marks.

        A module has none if it was compiled by another tool, taken from a different copy, or imported through a link
        that the analysis has not seen.
        """
        for name in sorted(set(sys.modules) - self._checked_modules) if self._files else ():
            self._checked_modules.add(name)
            module = sys.modules.get(name)
            origin = inspect.getattr_static(module, "__file__", None)  # `getattr` would load a lazy module
            if not isinstance(origin, str):
                continue
            for file in self._files_of(name, Path(origin)) or self._targets_of(origin):
                reason = self._impact.reasons_on_import.get(file, "")
                if not reason and not inspect.getattr_static(module, MARKS, None):
                    reason = f"an edit affects {file}, whose calls cannot be watched in {origin}"
                self._affect_all(reason)

    def _files_of(self, module: str, origin: Path) -> list[str]:
        """Return the affected files of which a module may be the original or an installed copy."""
        stems = {module.rpartition(".")[2], module_of(origin.as_posix()).name} & self._stems
        paths = {file: self._root / file for file in sorted(self._files) if stems and module_of(file).name in stems}
        if originals := [file for file, path in paths.items() if path == origin]:  # an alias has the same content
            return originals
        return [file for file, path in paths.items() if _can_import(path, module) or _have_same_content(path, origin)]

    def _targets_of(self, origin: str) -> list[str]:
        """Return the affected file to which a path leads, whatever its name is."""
        identity = _identity_of(origin)
        return [self._identities[identity]] if identity in self._identities else []


def _leave_out(results: Results, endpoints: set[str], traces: set[RequestTrace]) -> None:
    """Take the unaffected endpoints out of the results of a test, and take note of its unaffected units."""
    for name in endpoints:
        if results.endpoints.pop(name).writing_requests:
            results.edits.unaffected.add(name)
    for trace in traces:
        if trace.writes and not trace.discovered:
            results.edits.unaffected.add(str(trace.ended_as))
            results.excluded_writes |= trace.writes  # it may hold a lock for a function whose test has changed


def _identity_of(path: str | Path) -> tuple[int, int] | None:
    try:
        status = stat(path)
    except OSError, ValueError:
        return None
    return status.st_dev, status.st_ino


def _real_place(root: Path, place: str) -> tuple[str, str]:
    """Return a key that is equal for a function and its aliases."""
    file, _, function = place.partition("::")
    return os.path.realpath(root / file), function


def _tables_of(model: Any) -> list[str]:
    """Return the tables of a model of Django or SQLAlchemy, and none for any other class."""
    options = inspect.getattr_static(model, "_meta", None)
    if hasattr(options, "db_table"):
        links = [field.m2m_db_table() for field in options.local_many_to_many if hasattr(field, "m2m_db_table")]
        return [options.db_table, *links]
    table = inspect.getattr_static(model, "__table__", None)
    return [table.name] if hasattr(table, "name") else []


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


def _line_of_module() -> str:
    """Return the innermost line on the stack that is outside of any function."""
    lines = [(frame.f_code, line) for frame, line in traceback.walk_stack(None) if frame.f_code.co_name == "<module>"]
    return next((f"{relative_path(code.co_filename)}:{line}" for code, line in lines), "pytest")


def _is_called_by_application() -> bool:
    """Return whether the project's innermost line within the current test is not one of the tests."""
    frames = (frame for frame, _ in traceback.walk_stack(None))
    in_test = takewhile(lambda frame: not str(frame.f_globals.get("__name__")).startswith("_pytest."), frames)
    caller = next(filter(is_project_frame, in_test), None)
    return caller is not None and not is_test_file(caller.f_code.co_filename)


def _is_importing() -> bool:
    return any(frame.f_code.co_filename == _IMPORT_SYSTEM for frame, _ in traceback.walk_stack(None))
