"""``--fencepost-changed`` sees an edit however Git is configured, and under whichever name the project uses a file."""

import importlib
import shutil
import sys

import pytest

from fencepost.web.data.results import Results
from fencepost.web.recording.edits.git import working_tree
from fencepost.web.recording.edits.impact import impact_of
from fencepost.web.recording.edits.watch import Watch
from fencepost.web.recording.traces import RequestTrace
from tests.web.repositories import commit_all, git

VIEWS = "def pay(request=None): return 'old'\ndef visit(request=None): ...\n"


def write(directory, files):
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


def impact_in(directory, revision="HEAD"):
    return impact_of(working_tree(revision, directory), ["test_*.py"])


@pytest.fixture
def with_submodule(tmp_path):
    write(tmp_path, {"ledger/credit.py": "old = 1", "shop/views.py": VIEWS})
    commit_all(tmp_path / "ledger")
    shop = tmp_path / "shop"
    git(shop, "init")
    git(shop, "-c", "protocol.file.allow=always", "submodule", "add", str(tmp_path / "ledger"), "ledger")
    commit_all(shop)
    return shop


@pytest.mark.parametrize("is_committed", [False, True])
@pytest.mark.parametrize(
    "setting", ["--file=.gitmodules submodule.ledger.ignore", "submodule.ledger.ignore", "diff.ignoreSubmodules"]
)
def test_no_setting_hides_an_edit_to_a_submodule(with_submodule, setting, is_committed):
    git(with_submodule, "config", *setting.split(), "all")
    git(with_submodule, "commit", "--all", "--allow-empty", "--message=Ignore")
    write(with_submodule, {"ledger/left_by_a_test": ""})
    assert not impact_in(with_submodule).reason_for_all
    write(with_submodule, {"ledger/credit.py": "new = 1"})
    if is_committed:
        commit_all(with_submodule / "ledger")
    assert impact_in(with_submodule).reason_for_all.startswith("ledger:1 has changed")


def test_a_removed_submodule_affects_all_requests(with_submodule):
    git(with_submodule, "rm", "ledger")
    assert impact_in(with_submodule).reason_for_all.startswith("ledger:1 has changed")


def test_a_removed_link_to_a_directory_affects_all_requests(tmp_path):
    write(tmp_path, {"v2/views.py": VIEWS})
    (tmp_path / "overrides").symlink_to("v2")
    commit_all(tmp_path)
    (tmp_path / "overrides").unlink()
    assert impact_in(tmp_path).reason_for_all.startswith("overrides:1 has changed")


@pytest.mark.parametrize("flag", ["--assume-unchanged", "--skip-worktree"])
def test_no_flag_of_the_index_hides_an_edit(tmp_path, flag):
    write(tmp_path, {"edited.py": "old", "same.py": "old"})
    commit_all(tmp_path)
    git(tmp_path, "update-index", flag, "edited.py", "same.py")
    write(tmp_path, {"edited.py": "newer"})
    tree = working_tree("HEAD", tmp_path)
    assert (tree.changed, tree.read_old("edited.py")) == (["edited.py"], b"old")


def test_the_variables_of_a_hook_do_not_move_the_root(tmp_path, monkeypatch):
    write(tmp_path, {"backend/views.py": VIEWS})
    commit_all(tmp_path)
    monkeypatch.setenv("GIT_DIR", str(tmp_path / ".git"))
    monkeypatch.setenv("GIT_INDEX_FILE", ".git/index")
    tree = working_tree("HEAD", tmp_path / "backend")
    assert (tree.root, tree.changed) == (tmp_path, [])


def test_the_variables_may_say_where_a_repository_is(tmp_path, monkeypatch):
    write(tmp_path, {"shop/views.py": VIEWS})
    commit_all(tmp_path / "shop")
    monkeypatch.setenv("GIT_DIR", str(shutil.move(tmp_path / "shop/.git", tmp_path / "shop.git")))
    monkeypatch.setenv("GIT_WORK_TREE", str(tmp_path / "shop"))
    assert working_tree("HEAD", tmp_path / "shop").files == ["views.py"]


@pytest.mark.parametrize("ignored", ["", "cart.html\nschema.sql"])
def test_a_template_or_another_file_has_also_changed_under_the_name_of_its_link(tmp_path, ignored):
    write(tmp_path, {"cart_v2.html": "old", "v2.sql": "old", ".gitignore": ignored})
    (tmp_path / "cart.html").symlink_to("cart_v2.html")
    (tmp_path / "schema.sql").symlink_to("v2.sql")
    commit_all(tmp_path)
    assert working_tree("HEAD", tmp_path).changed == []
    write(tmp_path, {"cart_v2.html": "new", "v2.sql": "new"})
    impact = impact_in(tmp_path)
    assert (impact.templates.keys(), impact.files) == ({"cart.html", "cart_v2.html"}, {"schema.sql", "v2.sql"})


@pytest.fixture
def linked(tmp_path, monkeypatch):
    """A repository with the module ``v2/views.py``. Its directory and the one above it are in ``sys.path``."""
    write(tmp_path, {"repository/v2/views.py": VIEWS})
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.syspath_prepend(tmp_path / "repository")
    yield tmp_path / "repository"
    for name in ("linked", "linked.views"):
        sys.modules.pop(name, None)


def edit_and_run(repository, module, item):
    """Edit ``pay``, and return the names of the affected views with what the watch has seen."""
    commit_all(repository)
    write(repository, {"v2/views.py": VIEWS.replace("old", "new")})
    watch = Watch(repository, impact_in(repository))
    watch.pytest_runtest_logstart()
    traces = {"pay": RequestTrace(), "visit": RequestTrace()}
    with watch.installed():
        views = importlib.import_module(module)
        for name, trace in traces.items():
            with watch.following(trace):
                getattr(views, name)()
    results = Results()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(item, "path", repository / "test_it.py")
        patch.setattr(RequestTrace, "writes", {"a write"})
        unaffected = watch.end_test(item, "test", results)
    return [name for name, trace in traces.items() if trace not in unaffected], results.edits


@pytest.mark.parametrize(
    ("link", "target", "module"), [("linked.py", "v2/views.py", "linked"), ("linked", "v2", "linked.views")]
)
def test_an_edit_is_followed_under_the_name_of_a_link(linked, request, link, target, module):
    (linked / link).symlink_to(target)
    write(linked, {"callers.py": f"from {module} import pay\ndef renew(request): pay()"})
    affected, edits = edit_and_run(linked, module, request.node)
    assert (affected, edits.reasons_for_all, edits.functions - edits.reached) == (["pay"], set(), set())
    assert "callers.py::renew" in map(str, impact_in(linked).code)


def test_an_import_through_a_link_outside_of_the_repository_affects_all_requests(linked, request):
    linked.with_name("linked.py").symlink_to(linked / "v2/views.py")
    affected, edits = edit_and_run(linked, "linked", request.node)
    assert affected == ["pay", "visit"]
    assert "v2/views.py" in min(edits.reasons_for_all)
