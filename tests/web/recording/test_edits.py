"""``--fencepost-changed`` examines the requests that can reach changed code, and all of them if in doubt."""

import ast
import importlib
import subprocess
import sys

import pytest

from fencepost.base.errors import ConfigError
from fencepost.web.data.results import Results
from fencepost.web.recording.edits.functions import changed_functions
from fencepost.web.recording.edits.git import WorkingTree, working_tree
from fencepost.web.recording.edits.impact import impact_of
from fencepost.web.recording.edits.watch import Watch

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
        ("LIMIT", "import os\nLIMIT", None),
        ("def helper():\n    return 1", "", None),
        ("return 1", "return F()\nfrom orm import F", {"helper"}),
        ("LIMIT", "from other import Base\nLIMIT", None),
        ("def helper", "@transaction.atomic\ndef helper", {"helper"}),
        ("return 2", "return 3", {"View.post"}),
        ("    @lock\n", "", None),
        ("def helper", "async def other(): ...\ndef helper", {"other"}),
        ("row_lock as", "no_lock as", None),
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
    assert functions == expected


PROJECT = {
    "shop/__init__.py": "",
    "shop/money.py": "def credit(): return 'old'",
    "shop/views.py": "from shop.money import credit\ndef pay(request): credit()\ndef other(request): user.credit()",
    "shop/urls.py": "from . import views\nurlpatterns = [path('pay', views.pay), path('other', views.other)]",
}
IMPORT = "from shop.money import credit\n"


def impact_in(directory, files):
    """A file has changed if it contains ``new``, which used to be ``old``."""
    for name, source in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(source)
    changed = {name: source.replace("new", "old").encode() for name, source in files.items() if "new" in source}
    return impact_of(WorkingTree(directory, [name for name in files if name.endswith(".py")], changed), ["test_*.py"])


def impact_of_new_credit(directory, files):
    return impact_in(directory, PROJECT | {"shop/money.py": "def credit(): return 'new'"} | files)


@pytest.mark.parametrize(
    ("name", "selects_all"),
    [
        ("shop/migrations/0002_unique.py", True),
        ("mysite/settings.py", True),
        ("mysite/test_settings.py", True),
        ("tests/conftest.py", True),
        ("requirements/base.txt", True),
        ("pyproject.toml", True),
        ("shop/templates/pay.html", True),
        ("shop/credit.sql", True),
        ("shop/lock.lua", True),
        ("shop/static/pay.css", False),
        ("docs/models/index.md", False),
    ],
)
@pytest.mark.unit
def test_a_file_affects_all_requests_unless_it_is_known_not_to(tmp_path, name, selects_all):
    assert impact_in(tmp_path, {name: "new"}).reason_for_all.startswith(f"{name} has changed") == selects_all


@pytest.mark.parametrize("source", [b"", b"def credit(): ...", b"import signals", b"def ("])
@pytest.mark.unit
def test_a_deleted_module_affects_all_requests(tmp_path, source):
    assert impact_of(WorkingTree(tmp_path, ["gone.py"], {"gone.py": source}), []).reason_for_all


@pytest.mark.parametrize(
    "body",
    [
        "from .money import credit as add; on_commit(add)",
        "import shop.money; Thread(target=shop.money.credit)",
        "from shop import money as cash; cash.credit()",
        "from shop import money; getattr(money, name)()",
        "from shop.views import credit; credit()",
        "from . import credit; credit()",
        "import_string('shop.money.credit')()",
        "send_task('credit')",
        "from shop.views import pay; pay(request)",
    ],
)
@pytest.mark.unit
def test_whatever_mentions_affected_code_is_affected(tmp_path, body):
    files = {"shop/__init__.py": "from .money import *", "shop/jobs.py": f"@app.task\ndef job(): {body}"}
    impact = impact_of_new_credit(tmp_path, files)
    assert impact.code == {"shop/money.py": {"credit"}, "shop/views.py": {"pay"}, "shop/jobs.py": {"job"}}


@pytest.mark.parametrize(
    ("name", "source", "reason"),
    [
        ("signals.py", "saved.connect(credit)", "signals.py:2, which runs on import"),
        ("signals.py", "@receiver(saved)\ndef on_save(): credit()", "may be registered by @receiver"),
        ("app.py", "@app.errorhandler(Conflict)\ndef retry(): credit()", "may be registered by @errorhandler"),
        ("conf.py", "HANDLER = 'shop.money.credit'", "conf.py:2, which runs on import"),
        ("hooks.py", "def on_conflict(): credit()", "has callers that the source does not show"),
        ("urls.py", "urlpatterns = [Pay.as_view(on_conflict=credit)]", "has callers that the source does not show"),
        ("urls.py", "urlpatterns = [path('', lambda request: credit())]", "runs on import"),
        ("models.py", "class Wallet(Base):\n def save(self): credit()", "belongs to the models or the settings"),
        ("db.py", "class Wallet(db.Model):\n def add(self): credit()", "belongs to the models or the settings"),
        ("conftest.py", "@invariant\ndef is_paid(): credit()", "may be registered by @invariant"),
        ("conftest.py", "@fixture(name='paid')\ndef pay(): credit()", "may be registered by @fixture"),
    ],
)
@pytest.mark.unit
def test_code_that_may_be_called_without_its_name_affects_all_requests(tmp_path, name, source, reason):
    impact = impact_of_new_credit(tmp_path, {name: IMPORT + source})
    assert impact.reason_for_all.startswith("shop/money.py::credit has changed")
    assert impact.reason_for_all.endswith(reason)


@pytest.mark.unit
def test_tests_and_fixtures_are_affected_through_their_source(tmp_path):
    files = {
        "conftest.py": IMPORT + "@pytest.fixture\ndef app(): return App(on_conflict=credit)",
        "test_a.py": IMPORT + "def test_credit(): credit()\ndef test_other(): ...",
        "test_b.py": "def test_new(): ...",
    }
    impact = impact_of_new_credit(tmp_path, files)
    assert impact.tests == {"conftest.py::app", "test_a.py::test_credit", "test_b.py"}
    assert impact.fixtures == {"app"}
    files["test_c.py"] = "from test_b import Base"
    assert impact_of_new_credit(tmp_path, files).reason_for_all == "test_b.py has changed"


@pytest.fixture
def watched(tmp_path, monkeypatch, request):
    """Return a function that imports an installed copy of an edited module. It also returns one that ends the test."""
    (tmp_path / "installed").mkdir()
    monkeypatch.syspath_prepend(tmp_path / "installed")

    def load(source, installed=None):
        (tmp_path / "installed/edited_module.py").write_text(installed or source)
        watch = Watch(tmp_path, impact_in(tmp_path, {"src/edited_module.py": source}))
        watch.pytest_runtest_logstart()

        def end_test():
            results = Results()
            with monkeypatch.context() as patch:
                patch.setattr(request.node, "path", tmp_path / "test_it.py")
                return watch.end_test(request.node, results), "".join(results.edits.reasons_for_all)

        with watch.installed():
            return importlib.import_module("edited_module"), end_test

    yield load
    sys.modules.pop("edited_module", None)


VIEWS = """
class View:
    as_view = None
    def __init__(self, name): self.name = name
class Edited(View):
    def handle_conflict(self): return "new"
def same(request): ...
def edited(request):
    "Text."
    return "new"
urlpatterns = [same, edited, Edited.as_view]
"""


@pytest.mark.unit
def test_affected_code_reports_its_use_and_is_otherwise_the_same(watched):
    module, end_test = watched(VIEWS)
    assert (module.edited(None), module.edited.__doc__) == ("new", "Text.")
    assert end_test() == (True, "")
    module.same(None)
    assert end_test() == (False, "")
    assert module.Edited("pay").name == "pay"
    assert end_test() == (True, "")


@pytest.mark.parametrize(
    ("source", "installed", "expected"),
    [
        (VIEWS + "urlpatterns += edited(None)", None, "::edited, which is used when the application is loaded"),
        (VIEWS, VIEWS.replace("new", "old"), "src/edited_module.py, whose calls cannot be watched in "),
    ],
    ids=["called on import", "outdated copy"],
)
@pytest.mark.unit
def test_a_test_is_affected_if_the_marks_prove_nothing(watched, source, installed, expected):
    _, end_test = watched(source, installed)
    is_affected, reason = end_test()
    assert is_affected
    assert expected in reason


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
    tree = working_tree("HEAD", tmp_path / "sub")
    assert tree.modules == ["deleted.py", "edited.py", "nöw.py", "same.py"]
    assert tree.changed == {"deleted.py": b"old", "edited.py": b"old", "nöw.py": b""}
    with pytest.raises(ConfigError, match="does not know the revision '--output=x'"):
        working_tree("--output=x", tmp_path)


@pytest.mark.integration
def test_only_the_requests_of_an_edited_view_are_examined(project):
    shop = project("django_shop")
    (shop.directory / ".gitignore").write_text("__pycache__\n")
    commit_all(shop.directory)
    outcome = shop.run("--fencepost-changed=HEAD")
    assert (outcome.exit_status, outcome.examined, len(outcome.report["changed"]["unaffected"])) == (0, set(), 13)

    shop.edit([("shop/views.py", "product.stock -= 1", "product.stock += -1")])
    shop.edit([("shop/views.py", "def wrong_buy", "def unused(request): ...\ndef wrong_buy")])
    outcome = shop.run("--fencepost-changed", "HEAD", "-n2")
    assert outcome.examined == {"POST /wrong/buy"}
    assert outcome.symptoms() == {"POST /wrong/buy": {"lost-update"}}
    assert (
        "differs from HEAD, which leaves out 12 endpoints; no writing request runs shop/views.py::unused"
        in outcome.output
    )


SHARED_FIXTURE = """
@pytest.fixture(scope="module")
def price():
    return Client().get("/right/price")

@pytest.mark.parametrize("url", ["/wrong/tag", "/right/subscribe"])
def test_after_the_price(client, price, url):
    client.post(url)
"""


@pytest.mark.slow
def test_an_edit_reaches_a_test_through_a_lost_race_or_a_shared_fixture(project):
    shop = project("django_shop")
    views = (
        "def refuse(request): return HttpResponse(status=410)\ndef right_price(request): return HttpResponse('12')\n"
    )
    shop.edit(
        [
            ("shop/views.py", "urlpatterns =", f"{views}urlpatterns ="),
            ("shop/views.py", "IntegrityError:\n", "IntegrityError:\n        refuse(request)\n"),
            ("test_shop.py", "def test_tagging", f"{SHARED_FIXTURE}def test_tagging"),
        ]
    )
    commit_all(shop.directory)
    shop.edit([("shop/views.py", "410", "400"), ("shop/views.py", "'12'", "'13'")])
    outcome = shop.run("--fencepost-changed=HEAD")
    assert outcome.examined == {"POST /wrong/sign_up", "POST /wrong/tag", "POST /right/subscribe"}
