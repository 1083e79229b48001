"""The copy of the base revision, and what keeps the code of a pull request out of it."""

import subprocess
import sys
from pathlib import Path
from types import ModuleType, SimpleNamespace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.web.plugin.base_revision import checkout as checkout_module
from fencepost.web.plugin.base_revision.checkout import Checkout
from fencepost.web.plugin.base_revision.respondent import Errand, Respondent
from fencepost.web.recording.edits.git import working_tree
from tests.web.repositories import commit_all, git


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


def checkout_of(root, base, edits, **options):
    write(root, base)
    commit_all(root)
    write(root, edits)
    return Checkout(working_tree("HEAD", root), root.parent / "copy", **options)


def contents(root):
    files = [path for path in root.rglob("*") if path.is_file() and ".git" not in path.parts]
    return {str(path.relative_to(root)): path.read_text() for path in files}


def output_of_git(directory, *arguments):
    return subprocess.check_output(["git", *arguments], cwd=directory, text=True)  # noqa: S603, S607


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
    assert checkout.translate(f"{repository}/env/pyvenv.cfg") == f"{repository}/env/pyvenv.cfg"


def test_the_whole_copy_has_one_limit(repository, monkeypatch):
    monkeypatch.setattr(checkout_module, "MAX_BYTES", 1000)
    base = {".gitignore": "*.bin", "large.py": "x" * 500, "small.json": "x" * 100, "large.json": "x" * 400}
    checkout = checkout_of(repository, base, {"1.bin": "x" * 300, "2.bin": "x" * 300})
    copied = {name for name in contents(checkout.root) if not (checkout.root / name).is_symlink()}
    assert copied == {".gitignore", "large.py", "small.json", "1.bin"}
    assert (checkout.root / "large.json").readlink() == repository / "large.json"


def test_modules_are_never_links(repository, monkeypatch):
    monkeypatch.setattr(checkout_module, "MAX_BYTES", 10)
    with pytest.raises(ConfigError, match="its modules and its changed files exceed"):
        checkout_of(repository, {"views.py": "x" * 11}, {})


@pytest.mark.parametrize("takes_databases", [True, False])
def test_an_ignored_database_may_be_left_out(repository, takes_databases):
    ignored = {"data/test.db": "SQLite format 3\0", "data/notes": ""}
    checkout = checkout_of(repository, {".gitignore": "data/"}, ignored, takes_databases=takes_databases)
    assert ("data/test.db" in contents(checkout.root)) == takes_databases
    assert "data/notes" in contents(checkout.root)


def test_only_whole_paths_to_files_are_translated(repository):
    checkout = checkout_of(repository, {"a b": "", "bin/x": ""}, {}, written={f"{repository}/deleted.db"})
    paths = ("{}", "--ds={}/a b", "/bin:{}/bin:/sbin", "-x {}/bin/x::test", "{}/deleted.db")
    for text in (*paths, "sqlite:///{}/new.db", "sqlite+aiosqlite:///{}/new.db?mode=rw", "file://{}/new"):
        assert checkout.translate(text.format(repository)) == text.format(checkout.root)
    others = ("{}-old/a", "{}2", "/other{}", "{}/login", "http:/{}", "postgresql:/{}:secret@db/shop", "unix://{}/bin")
    for text in (*others, "http://host:8000{}/bin"):
        assert checkout.translate(text.format(repository)) == text.format(repository)


@pytest.mark.parametrize("clone", [None, "--depth=1", "--sparse"])
def test_the_copy_is_a_repository_at_the_base_and_the_original_is_untouched(tmp_path, repository, clone):
    write(repository, {"views.py": "old", "other/migrations/0001.py": "old"})
    commit_all(repository)
    git(repository, "commit", "--allow-empty", "--message=Release")
    git(repository, "tag", "--annotate", "v1", "--message=Release")
    root = repository
    if clone:
        root = tmp_path.resolve() / "clone"
        git(tmp_path, "clone", clone, repository.as_uri(), str(root))
    git(root, "config", "core.splitIndex", "true")
    write(root, {"views.py": "new"})
    git(root, "commit", "--all", "--message=Edit")
    tree = working_tree("HEAD~", root)
    before = {path: path.read_bytes() for path in (root / ".git").rglob("*") if path.is_file()}

    checkout = Checkout(tree, tmp_path / "copy")
    assert output_of_git(checkout.root, "describe") == "v1\n"
    assert output_of_git(checkout.root, "log", "--format=%H").split()[0] == tree.commit
    assert (checkout.root / "views.py").read_text() == "old"
    assert {path: path.read_bytes() for path in (root / ".git").rglob("*") if path.is_file()} == before


def test_the_variables_of_a_hook_do_not_lead_the_copy_into_the_original(repository, monkeypatch):
    write(repository, {"views.py": "old"})
    commit_all(repository)
    write(repository, {"views.py": "new"})
    git(repository, "add", "views.py")
    monkeypatch.setenv("GIT_DIR", str(repository / ".git"))
    monkeypatch.setenv("GIT_WORK_TREE", str(repository))
    checkout = Checkout(working_tree("HEAD", repository), repository.parent / "copy")
    assert contents(checkout.root) == {"views.py": "old"}
    assert output_of_git(repository, "status", "--short", "--branch").splitlines()[1:] == ["M  views.py"]


def test_a_changed_file_passes_through_the_filters_of_git(repository):
    git(repository, "init")
    git(repository, "config", "filter.packed.clean", "base64")
    git(repository, "config", "filter.packed.smudge", "base64 -d")
    checkout = checkout_of(repository, {".gitattributes": "prices filter=packed", "prices": "old"}, {"prices": "new"})
    assert (checkout.root / "prices").read_text() == "old"
    assert checkout.tree.read_old("prices") == b"old"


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
    errand = Errand(directory=tmp_path, root=tmp_path, tests=(), focus=(), new_modules=new_modules, new_requirements={})
    imported(monkeypatch, "ovens", tmp_path / origin)
    Respondent(SimpleNamespace(option=SimpleNamespace()), errand).pytest_sessionfinish()
    assert (errand.survey() is not None) == is_objected_to


@pytest.mark.parametrize(("package", "is_objected_to"), [("pytest-xdist", True), ("xdist", True), ("unused", False)])
def test_a_run_that_has_imported_a_newly_named_package_proves_nothing(tmp_path, package, is_objected_to):
    requirements = {package: "requirements.txt"}
    errand = Errand(
        directory=tmp_path, root=tmp_path, tests=(), focus=(), new_modules={}, new_requirements=requirements
    )
    Respondent(SimpleNamespace(option=SimpleNamespace()), errand).pytest_sessionfinish()
    assert (errand.survey() is not None) == is_objected_to
