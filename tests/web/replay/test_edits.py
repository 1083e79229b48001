"""A checkpoint runs exactly the text that the diff of a fix produces."""

import importlib.util
from importlib.machinery import SourceFileLoader
from unittest import mock

import pytest

from fencepost.base.call_sites import CallSite
from fencepost.web.data.edits import edited_files
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.explanation.fixes.functions import Function
from fencepost.web.recording.edits.definitions import definitions_in, parse
from fencepost.web.recording.edits.impact import Impact
from fencepost.web.recording.edits.marks import MarkingLoader
from fencepost.web.recording.edits.modules import Modules
from fencepost.web.replay.edits import apply_edits

SOURCE = """\
import sys
def make(floor):
    def view():
        return "é", floor, sys._getframe().f_lineno
    return view
view = make(2.5)
"""


@pytest.fixture
def path(tmp_path, monkeypatch):
    monkeypatch.setattr(SourceFileLoader, "exec_module", SourceFileLoader.exec_module)  # undoes the patch
    (tmp_path / "views.py").write_bytes(SOURCE.encode())
    return tmp_path / "views.py"


def load(path, loader=None):
    spec = importlib.util.spec_from_file_location("views", path, loader=loader)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def rounding(path):
    function = Function.at(CallSite(str(path), 4, "make.<locals>.view"))
    number = function.statement_at(4).value.elts[1]
    name, imports = function.imported("math", "floor")
    return function.edit(4, "", *imports, function.prepend(number, f"{name}("), function.append(number, ")"))


def test_old_and_new_functions_are_edited_and_keep_their_lines(path):
    module = load(path)
    apply_edits([rounding(path)])
    assert module.view() == module.make(2.5)() == load(path).view() == ("é", 2, 4)
    assert path.read_bytes() == SOURCE.encode()


def test_functions_that_fencepost_changed_has_marked_are_edited_too(path):
    definitions = definitions_in("views.py", parse(path.read_bytes()), Modules([]))
    impact = Impact(code={each: "an edit" for each in definitions if each.name == "make"})
    observer = mock.Mock()
    loader = MarkingLoader(SourceFileLoader("views", str(path)), "views.py", impact, observer)
    module = load(path, loader)
    assert [call.args[0].place for call in observer.note_mark.call_args_list] == ["views.py::make"]
    apply_edits([rounding(path)])
    assert module.view() == load(path, loader).view() == ("é", 2, 4)


def test_a_function_that_differs_from_its_file_is_refused(path):
    module = load(path)
    path.write_bytes(SOURCE.replace("é", "e").encode())
    with pytest.raises(NotExamined, match="differs from its source"):
        apply_edits([rounding(path)])
    assert module.view() == ("é", 2.5, 4)


def test_an_import_is_added_once_with_a_free_name_and_the_line_ending_of_the_file(path):
    path.write_bytes(SOURCE.replace("\n", "\r\n").encode())
    (file,) = edited_files([rounding(path), rounding(path)])
    assert file.after.startswith("import sys\r\nfrom math import floor as math_floor\r\ndef make")


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("if x:\n  first()\n pass\n second()", True),
        ("pass\n first()\n if x: return\n second()", False),
        ("pass\n first()\n if x:\n  second()", False),
        ("if x:\n  first()\n else:\n  second()", False),
    ],
)
def test_a_commit_is_left_to_a_later_one_only_if_each_path_leads_there(path, body, expected):
    path.write_text(f"def view():\n {body}\n")
    function = Function.at(CallSite(str(path), 1, "view"))
    assert function.always_reaches(function.statement_at(3), function.statement_at(5)) is expected
