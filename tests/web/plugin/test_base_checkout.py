"""The copy of the base revision, and what keeps the code of a pull request out of it."""

import sys
from pathlib import Path
from types import ModuleType, SimpleNamespace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.web.plugin.base_revision import checkout as checkout_module
from fencepost.web.plugin.base_revision.checkout import Checkout
from fencepost.web.plugin.base_revision.respondent import Errand, Respondent
from fencepost.web.recording.edits.git import working_tree
from tests.web.repositories import commit_all


@pytest.fixture
def repository(tmp_path):
    (tmp_path / "shop").mkdir()
    return (tmp_path / "shop").resolve()


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).unlink(missing_ok=True)
        if isinstance(text, Path):
            (root / name).symlink_to(text)
        elif text is not None:
            (root / name).write_text(text)


def checkout_of(root, base, edits):
    write(root, base)
    commit_all(root)
    write(root, edits)
    return Checkout(working_tree("HEAD", root), root.parent / "copy")


def contents(root):
    return {str(path.relative_to(root)): path.read_text() for path in root.rglob("*") if path.is_file()}


def test_the_copy_has_the_files_of_the_base(repository):
    base = {"same.py": "same", "a/edited.py": "old", "deleted.py": "deleted"}
    checkout = checkout_of(repository, base, {"a/edited.py": "new", "deleted.py": None, "added.py": "added"})
    assert contents(checkout.root) == base
    assert (repository / "a/edited.py").read_text() == "new"


def test_no_link_leads_from_the_copy_to_the_changed_code(repository):
    base = {"a/v1.py": "one", "a/v2.py": "two", "views.py": Path("a/v1.py"), "b": repository / "a"}
    checkout = checkout_of(repository, base, {"a/v1.py": "new", "views.py": Path("a/v2.py")})
    assert [(checkout.root / name).read_text() for name in ("views.py", "b/v1.py", "b/v2.py")] == ["one", "one", "two"]
    assert (repository / "a/v1.py").read_text() == "new"


def test_small_ignored_files_are_copied_and_paths_to_the_others_are_kept(repository, monkeypatch):
    monkeypatch.setattr(checkout_module, "MAX_IGNORED_FILES", 2)
    ignored = {"local.py": "x", "instance/config": "x", "instance/a.pyc": "x", "env/pyvenv.cfg": "x"}
    ignored |= {f"large/{number}": "x" for number in range(3)}
    checkout = checkout_of(repository, {".gitignore": "local.py\ninstance/\nenv/\nlarge/"}, ignored)
    assert contents(checkout.root).keys() == {".gitignore", "local.py", "instance/config"}
    for text in ("{}", "--ds={}/a b", "sqlite:///{}/test.db", "/bin:{}/bin:/sbin"):
        assert checkout.translate(text.format(repository)) == text.format(checkout.root)
    for text in (f"{repository}/env/bin", f"{repository}-old/a", f"{repository}2", f"/other{repository}"):
        assert checkout.translate(text) == text


def test_a_line_that_was_added_to_the_requirements_still_suits_the_base(repository):
    checkout = checkout_of(repository, {"requirements.txt": "flask==3.0\n"}, {"requirements.txt": "flask==3.0\nrq\n"})
    assert contents(checkout.root) == {"requirements.txt": "flask==3.0\n"}


@pytest.mark.parametrize(
    ("file", "new", "reason"),
    [("requirements.txt", "new", "other packages"), ("shop/migrations/0002_undone.py", None, "would apply")],
)
def test_a_base_that_needs_another_environment_is_refused(repository, file, new, reason):
    with pytest.raises(ConfigError, match=reason):
        checkout_of(repository, {file: "old"}, {file: new})


def imported(monkeypatch, name, path):
    module = ModuleType(name)
    module.__file__ = str(path)
    monkeypatch.setitem(sys.modules, name, module)


def test_an_installed_project_is_imported_from_the_copy(repository, tmp_path, monkeypatch):
    base = {"src/bakery/__init__.py": "ours", "src/bakery/pytest/__init__.py": "", "lib/x.py": ""}
    checkout = checkout_of(repository, base, {})
    write(tmp_path, {"site-packages/bakery/__init__.py": "ours"})
    imported(monkeypatch, "bakery", tmp_path / "site-packages/bakery/__init__.py")
    monkeypatch.syspath_prepend(repository / "lib")
    assert checkout.import_path() == [str(checkout.root / "lib"), str(checkout.root / "src")]


@pytest.mark.parametrize(
    ("origin", "is_objected_to"),
    [("shop/ovens.py", True), ("site-packages/ovens.py", True), ("copy/ovens.py", False), ("other/__init__.py", False)],
)
def test_a_run_that_has_imported_the_changed_code_proves_nothing(tmp_path, monkeypatch, origin, is_objected_to):
    files = {"shop/ovens.py": "new", "site-packages/ovens.py": "new", "copy/ovens.py": "old", "other/__init__.py": ""}
    write(tmp_path, files)
    new_modules = {tmp_path / "shop/ovens.py": b"new", tmp_path / "shop/__init__.py": b""}
    errand = Errand(directory=tmp_path, tests=(), new_modules=new_modules)
    imported(monkeypatch, "ovens", tmp_path / origin)
    Respondent(SimpleNamespace(option=SimpleNamespace()), errand).pytest_sessionfinish()
    assert (errand.survey() is not None) == is_objected_to
