"""``--fencepost-changed`` examines the requests that run changed code, and all of them if in doubt."""

import ast
import importlib
import subprocess
import sys

import pytest

from fencepost.base.errors import ConfigError
from fencepost.web.edits.functions import changed_functions
from fencepost.web.edits.git import ChangedFile, changed_files
from fencepost.web.edits.watch import Watch

MODULE = '''"""Views."""
from locks import row_lock as lock

LIMIT = 3

def helper():
    return 1

@receiver
def on_save(): ...

class View(Base):
    retries = 1

    @lock
    def post(self):
        return 2
'''


def git(directory, *arguments):
    identity = ["-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
    subprocess.run(["git", *identity, *arguments], cwd=directory, check=True, capture_output=True)  # noqa: S603, S607


def commit_all(directory):
    git(directory, "init")
    git(directory, "add", "--all")
    git(directory, "commit", "--message=Begin")


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("return 1", "return (1)  # one", set()),
        ("Views", "The views", set()),
        ("LIMIT", "import os\nLIMIT", set()),
        ("def helper():\n    return 1", "", set()),
        ("return 2", "return 3", {"View.post"}),
        ("    @lock\n", "", {"View.post"}),
        ("def helper", "async def other(): ...\ndef helper", {"other"}),
        ("row_lock as", "no_lock as", {"helper", "on_save", "View.post"}),
        ("LIMIT = 3", "LIMIT = 4", None),
        ("retries = 1", "retries = 2", None),
        ("(Base)", "(Mixin, Base)", None),
        ("def post", "def put", None),
        ("@receiver\ndef on_save(): ...", "", None),
        ("LIMIT", "from os import *\nLIMIT", None),
    ],
)
@pytest.mark.unit
def test_an_edit_is_confined_to_functions_only_if_it_needs_their_calls(old, new, expected):
    functions = changed_functions(ast.parse(MODULE), ast.parse(MODULE.replace(old, new)))
    assert (None if functions is None else set(functions.values())) == expected


@pytest.mark.parametrize(
    ("name", "selects_all"),
    [
        ("shop/migrations/0002_unique.py", True),
        ("shop/models/order.py", True),
        ("mysite/settings.py", True),
        ("tests/conftest.py", True),
        ("requirements/base.txt", True),
        ("pyproject.toml", True),
        ("tests/models/test_order.py", False),
        ("docs/conf.py", False),
        ("docs/models/index.md", False),
    ],
)
@pytest.mark.unit
def test_some_files_affect_all_requests_without_being_imported(tmp_path, name, selects_all):
    assert Watch("main", [ChangedFile(tmp_path / name, name, b"")], ["test_*.py"]).selects_any_request == selects_all


@pytest.fixture
def watched(tmp_path, monkeypatch):
    """Return a function that imports a module whose ``old`` has become ``new``, while a test is running."""
    monkeypatch.syspath_prepend(tmp_path)

    def load(source):
        path = tmp_path.resolve() / "edited_module.py"
        path.write_text(source)
        watch = Watch("main", [ChangedFile(path, path.name, source.replace("new", "old").encode())], [])
        watch.test = tmp_path / "test_it.py"
        with watch.installed():
            return watch, importlib.import_module(path.stem)

    yield load
    sys.modules.pop("edited_module", None)


@pytest.mark.unit
def test_a_changed_function_reports_its_calls_and_is_otherwise_the_same(watched):
    watch, module = watched('def same(): ...\ndef edited():\n    "Text."\n    return lambda: "new"\n')
    module.same()
    assert dict(watch.calls) == {"edited_module.py::edited": 0}
    assert (module.edited()(), module.edited.__doc__) == ("new", "Text.")
    assert (dict(watch.calls), watch.reason_for_all) == ({"edited_module.py::edited": 1}, "")


@pytest.mark.unit
def test_a_changed_function_that_runs_during_an_import_selects_all(watched):
    watch, _ = watched('def decorate(function): return "new"\n@decorate\ndef view(): ...\n')
    assert watch.reason_for_all == "edited_module.py::decorate has changed, and runs when the application is loaded"


@pytest.mark.unit
def test_git_lists_edited_deleted_and_untracked_files_but_no_ignored_ones(tmp_path):
    for name in ("edited.py", "deleted.py", "same.py"):
        (tmp_path / name).write_text("old")
    (tmp_path / ".gitignore").write_text("ignored.py")
    commit_all(tmp_path)
    (tmp_path / "deleted.py").unlink()
    (tmp_path / "sub").mkdir()
    for name in ("edited.py", "ignored.py", "nöw.py"):
        (tmp_path / name).write_text("new")
    files = changed_files("HEAD", tmp_path / "sub")
    assert {file.name: file.old_source for file in files} == {"deleted.py": b"old", "edited.py": b"old", "nöw.py": b""}
    with pytest.raises(ConfigError, match="does not know the revision '--output=x'"):
        changed_files("--output=x", tmp_path)


def test_only_the_requests_of_an_edited_view_are_examined(project):
    shop = project("django_shop")
    (shop.directory / ".gitignore").write_text("__pycache__\n")
    commit_all(shop.directory)
    outcome = shop.run("--fencepost-changed=HEAD")
    assert (outcome.exit_status, outcome.examined, len(outcome.report["changed"]["unaffected"])) == (0, set(), 13)

    shop.edit([("shop/views.py", "product.stock -= 1", "product.stock += -1")])
    shop.edit([("shop/views.py", "def wrong_buy", "def unused(): ...\ndef wrong_buy")])
    outcome = shop.run("--fencepost-changed", "HEAD", "-n2")
    assert outcome.examined == {"POST /wrong/buy"}
    assert outcome.symptoms() == {"POST /wrong/buy": {"lost-update"}}
    assert (
        "differs from HEAD, which leaves out 12 endpoints; no writing request runs shop/views.py::unused"
        in outcome.output
    )
