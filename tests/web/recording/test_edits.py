"""``--fencepost-changed`` examines the requests that can reach changed code, and all of them if in doubt."""

import contextlib
import importlib
import sys
from types import SimpleNamespace

import jinja2
import pytest

from fencepost.base.errors import ConfigError
from fencepost.web.data.results import Results
from fencepost.web.recording.edits.definitions import definitions_in, differing, parse
from fencepost.web.recording.edits.git import working_tree
from fencepost.web.recording.edits.impact import Impact, impact_of
from fencepost.web.recording.edits.modules import Modules
from fencepost.web.recording.edits.watch import Watch
from fencepost.web.recording.traces import RequestTrace
from tests.web.recording.support import impact_in
from tests.web.repositories import commit_all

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

class Order(models.Model):
    total = models.IntegerField()

    def pay(self):
        return 5

class TestOrders:
    def test_paying(self):
        return 6

if DEBUG:
    first()
    second()

urlpatterns = [path("a", helper), path("b", include([path("c", View)]))]

if __name__ == "__main__":
    main()
'''


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("return 1", "return (1)  # one", ""),
        ("Views", "The views", ""),
        ("return 1", "'Text.'; return 1", ""),
        ("main()", "other()", ""),
        ("LIMIT", "import os\nLIMIT", "IMPORT os"),
        ("LIMIT", "import plugin\nLIMIT", "STATEMENT"),
        ("LIMIT", "from . import signals\nLIMIT", "STATEMENT"),
        ("LIMIT", "from os import *\nLIMIT", "STATEMENT"),
        ("row_lock as", "no_lock as", "IMPORT lock"),
        ("def helper():\n    return 1", "", "FUNCTION helper"),
        ("def helper", "@transaction.atomic\ndef helper", "FUNCTION helper"),
        ("LIMIT = 3", "LIMIT = 4", "VARIABLE LIMIT"),
        ("LIMIT = 3", "LIMIT = 3\nlimits.most = 3", "STATEMENT"),
        ("    @lock\n", "", "CLASS View"),
        ("retries = 1", "retries = 2", "CLASS View"),
        ("(Base)", "(Mixin, Base)", "CLASS View"),
        ("IntegerField", "FloatField", "FIELD total"),
        ("return 5", "return 0", "METHOD pay"),
        ("(models.Model)", "(Mixin, models.Model)", "MODEL Order"),
        ("return 6", "return 0", "METHOD test_paying"),
        ("if DEBUG", "if not DEBUG", "STATEMENT"),
        ("first()\n    second()", "second()\n    first()", "STATEMENT"),
        ('"c", View', '"c", lock(View)', "ROUTE"),
        ("urlpatterns =", 'urlpatterns += [path("d", helper)]\nurlpatterns =', "ROUTE"),
    ],
)
def test_an_edit_is_confined_to_its_definition(old, new, expected):
    modules = Modules(["views.py", "signals.py"])
    before, after = (
        definitions_in("views.py", parse(source.encode()), modules) for source in (MODULE, MODULE.replace(old, new))
    )
    found = {f"{each.kind.name} {each.name}".strip() for each in differing(before, after) + differing(after, before)}
    assert found == ({expected} if expected else set())


PROJECT = {
    "shop/__init__.py": "",
    "shop/money.py": "def credit(): return 'old'",
    "shop/views.py": "from shop.money import credit\ndef pay(request): credit()\ndef other(request): user.credit()",
    "shop/urls.py": "from . import views\nurlpatterns = [path('pay', views.pay),\npath('other', views.other)]",
}
IMPORT = "from shop.money import credit\n"


def impact_of_new_credit(directory, files):
    return impact_in(directory, PROJECT | {"shop/money.py": "def credit(): return 'new'"} | files)


def reasons_of(impact):
    return [*filter(None, [impact.reason_for_all]), *impact.reasons_on_import.values()]


def code_of(impact):
    return {str(each).rpartition("::")[2] for each in impact.code}


@pytest.mark.parametrize(
    ("name", "source", "reason"),
    [
        ("requirements/base.txt", "six\nnew", "requirements/base.txt:2 has changed"),
        ("pyproject.toml", "[project]\ndependencies = ['new']", "pyproject.toml:2 has changed"),
        ("pyproject.toml", "[project]\nversion = 'new'", None),
        ("pyproject.toml", "[tool.ruff]\nselect = ['new']", None),
        ("pyproject.toml", "[tool.pytest.ini_options]\nfencepost_logs = 'new'", "pyproject.toml:2 has changed"),
        ("setup.py", "setup(install_requires=['new'])", "setup.py:1 has changed"),
        (".env", "LOCKS=new", ".env:1 has changed"),
        (".github/workflows/test.yml", "new", None),
        ("m/a1.py", "down_revision = None\ndef upgrade(): op.drop_index('new')", "m/a1.py:2 has changed"),
        ("shop/broken.py", "\ndef new(", "shop/broken.py:2 has changed"),
        (
            "site/base.py",
            "INSTALLED_APPS = []\nA = 'new'\nprint(A)",
            "site/base.py:2 (A) has changed, and is a setting",
        ),
        ("shop/urls.py", "handler404 = 'new'", "shop/urls.py:1 (handler404) has changed, and has readers that"),
        ("tests/conftest.py", "\nnew()", "tests/conftest.py:2 has changed, and runs on import"),
        ("m/0002.py", "class Migration(Migration): operations = [RunPython(new)]", "m/0002.py:1 has changed"),
        ("shop/templates/pay.html", "new", None),
        ("shop/static/pay.css", "new", None),
        ("docs/models/index.md", "new", None),
        ("fencepost-accepted.toml", "new", None),
    ],
)
def test_an_edit_that_affects_all_requests_is_named_by_its_line(tmp_path, name, source, reason):
    reasons = reasons_of(impact_in(tmp_path, {name: source}))
    assert [each[: len(reason or "")] for each in reasons] == ([reason] if reason else [])


@pytest.mark.parametrize(
    "loader", ["app.config.from_object('shop.conf')", "from shop.conf import *\nINSTALLED_APPS = []"]
)
def test_a_variable_that_a_framework_reads_is_a_setting_even_if_a_view_reads_it_too(tmp_path, loader):
    files = {"shop/conf.py": "LEVEL = 'new'\n@app.post('/')\ndef pay(): LEVEL"}
    assert reasons_of(impact_in(tmp_path, files)) == []
    assert reasons_of(impact_in(tmp_path, files | {"app.py": loader}))[0].endswith("is a setting")


@pytest.mark.parametrize(
    ("source", "affects_all"),
    [
        ("def credit(): ...", False),
        ("import signals", True),
        ("@app.errorhandler(404)\ndef lost(): ...", True),
        ("@app.before_request\ndef lock(): ...", True),
        ("@app.middleware('http')\ndef lock(request, call_next): ...", True),
        ("@receiver(user_logged_in)\ndef lock(request): ...", True),
        ("@permission_required('pay')\ndef pay(request): ...", False),
    ],
)
def test_a_deleted_module_affects_all_requests_if_its_import_had_an_effect(tmp_path, source, affects_all):
    (tmp_path / "gone.py").write_text(source)
    commit_all(tmp_path)
    (tmp_path / "gone.py").unlink()
    assert bool(impact_of(working_tree("HEAD", tmp_path), []).reason_for_all) == affects_all


@pytest.mark.parametrize(
    "body",
    [
        "from .money import credit as add; on_commit(add)",
        "import shop.money; Thread(target=shop.money.credit)",
        "from shop import money as cash; cash.credit()",
        "from shop import money; getattr(money, name)()",
        "from shop.views import credit; credit()",
        "from . import credit; credit()",
        "from shop import cash; cash.credit()",
        "import_string('shop.money.credit')()",
        "send_task('credit')",
        "from shop.views import pay; pay(request)",
    ],
)
def test_whatever_mentions_affected_code_is_affected(tmp_path, body):
    package = "from .money import credit\nfrom . import money as cash\ncash.other"
    files = {"shop/__init__.py": package, "shop/jobs.py": f"@app.task\ndef job(): {body}"}
    impact = impact_of_new_credit(tmp_path, files)
    assert (code_of(impact), reasons_of(impact)) == ({"credit", "pay", "shop/urls.py:2", "job"}, [])


@pytest.mark.parametrize("body", ["from bank.money import credit; credit()", "redirect('pay')", "order.pay()"])
def test_a_name_of_something_else_is_no_mention(tmp_path, body):
    assert "job" not in code_of(impact_of_new_credit(tmp_path, {"shop/jobs.py": f"@app.task\ndef job(): {body}"}))


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("saved.connect(credit)", "other.py:2, which runs on import"),
        ("@receiver(saved)\ndef on_save(): credit()", "other.py:3 (on_save), which may be registered by @receiver"),
        ("@app.errorhandler(Conflict)\ndef retry(): credit()", "may be registered by @errorhandler"),
        ("HANDLER = 'shop.money.credit'", "has readers that the source does not show"),
        ("def on_conflict(): credit()", "has callers that the source does not show"),
    ],
)
def test_code_that_may_be_called_without_its_name_affects_all_requests_once_it_is_imported(tmp_path, source, reason):
    impact = impact_of_new_credit(tmp_path, {"other.py": IMPORT + source})
    assert not impact.reason_for_all
    assert impact.reasons_on_import["other.py"].startswith("shop/money.py:1 (credit) has changed")
    assert impact.reasons_on_import["other.py"].endswith(reason)


@pytest.mark.parametrize(("statement", "is_registered"), [("", False), ("HOOKS.append(function)", True)])
def test_the_source_of_a_decorator_tells_whether_it_registers(tmp_path, statement, is_registered):
    source = f"""{IMPORT}
def allowed(role):
    def decorate(function):
        {statement}
        @wraps(function)
        def check(request): require(role); return function(request)
        return check
    return decorate
@allowed("staff")
def refund(request): credit()
@app.post("/")
def view(request): refund(request)
"""
    assert bool(reasons_of(impact_of_new_credit(tmp_path, {"other.py": source}))) == is_registered


def test_an_edit_to_a_lock_affects_the_functions_that_may_run_under_it(tmp_path):
    files = {
        "bank.py": "def add(): ...\ndef credit(): add()\ndef other(): ...\ndef lock(): return 'new'",
        "app.py": "from bank import credit as give, lock\n@app.post('/')\ndef pay(): lock(); give()",
    }
    assert impact_in(tmp_path, files).callees.keys() == {"lock", "pay", "credit", "add"}


def test_a_deleted_index_affects_its_model(tmp_path):
    model = "class Member(Base):\n    email = Column()\n"
    (tmp_path / "models.py").write_text(model + "index = Index('one', Member.email, unique=True)")
    commit_all(tmp_path)
    (tmp_path / "models.py").write_text(model)
    assert code_of(impact_of(working_tree("HEAD", tmp_path), [])) == {"Member"}


@pytest.mark.parametrize("decorator", ["invariant", "fixture(name='paid')"])
def test_what_pytest_may_call_for_any_test_affects_all_requests(tmp_path, decorator):
    impact = impact_of_new_credit(tmp_path, {"conftest.py": f"{IMPORT}@{decorator}\ndef pay(): credit()"})
    assert "which may be registered by @" in impact.reason_for_all


SHOP = {
    "shop/models.py": """
class Wallet(models.Model):
    balance = models.IntegerField(default="field")
    owner = models.ForeignKey("Owner", related_name="purses")
    def add(self): "method", 0
    def _get_label(self): "property", 0
    label = property(_get_label)
    def save(self): "hook", 0
class Owner(models.Model):
    name = models.TextField()
class Gift(models.Model):
    wallet = models.ForeignKey("shop.Wallet")
@receiver(post_save, sender=Gift)
def thank(): "signal", 0
admin.site.register(Wallet)
""",
    "shop/views.py": """
from shop.models import *
@app.post("/")
def by_method(): g.thing.add()
@app.post("/")
def by_name(): Wallet.objects.create()
@app.post("/")
def by_relation(): g.gift.wallet
@app.post("/")
def by_reverse_relation(): g.owner.purses
@app.post("/")
def by_page(): render("shop/page.html")
@app.post("/")
def give(): Gift.objects.create()
@app.post("/")
def rename(): Owner.objects.update()
@register.filter
def money(): "filter", 0
@app.errorhandler(404)
def lost(): render("base.html")
""",
    "shop/templates/base.html": 'The "template" {{ total|money }}',
    "shop/templates/shop/page.html": "{% extends 'base.html' %} {{ thing.label }} add",
    "shop/migrations/0002_index.py": 'class Migration(Migration): operations = [AddIndex("wallet", "migration")]',
    "alembic/a1.py": 'down_revision = None\ndef upgrade(): op.create_index("alembic", "shop_wallet")',
}
USERS_OF_WALLET = {"Wallet", "by_name", "by_relation", "by_reverse_relation"}


@pytest.mark.parametrize(
    ("edited", "expected"),
    [
        ("method", {"Wallet.add", "by_method"}),
        ("property", {"Wallet._get_label", "Wallet.label", "by_page"}),
        ("hook", {"Wallet.save", *USERS_OF_WALLET}),
        ("field", USERS_OF_WALLET),
        ("migration", USERS_OF_WALLET),
        ("alembic", USERS_OF_WALLET),
        ("signal", {"thank", "Gift", "give"}),
        ("template", {"by_page", "lost"}),
        ("filter", {"money", "by_page", "lost"}),
    ],
)
def test_an_edit_to_a_model_or_a_template_affects_only_what_can_use_it(tmp_path, edited, expected):
    impact = impact_in(tmp_path, {name: source.replace(f'"{edited}"', '"new"') for name, source in SHOP.items()})
    assert (code_of(impact), reasons_of(impact)) == (expected, [])


@pytest.mark.parametrize(
    ("bases", "is_model"),
    [
        ("class Dated(models.Model): ...\nclass Base(Dated): ...", True),
        ("class Base(DeclarativeBase): ...", True),
        ("class Base(View): ...", False),
        ("class Base(DeclarativeBase): ...\nclass Base(View): ...", False),
    ],
)
def test_a_class_is_a_model_if_its_base_in_the_project_is_one(tmp_path, bases, is_model):
    files = {
        "shop/bases.py": bases,
        "shop/models.py": "from shop.bases import Base\nclass Pass(Base):\n def punch(self): ...",
        "shop/views.py": "from shop.models import Pass\n@app.get('/')\ndef show(): Pass, 'new'",
    }
    assert ("Pass.punch" not in impact_in(tmp_path, files).callees) == is_model


@pytest.mark.parametrize(("field", "kind"), [("models.TextField()", "MODEL"), ("forms.CharField()", "CLASS")])
def test_a_class_with_a_base_of_a_library_is_a_model_if_it_has_a_field_of_one(field, kind):
    definitions = definitions_in("models.py", parse(f"class Note(Stamped): text = {field}".encode()), Modules([]))
    assert definitions[-1].kind.name == kind


def test_a_constant_of_a_module_that_is_handed_around_affects_what_may_read_it(tmp_path):
    bodies = {
        "shows_it": "render('limit.html', {'conf': conf})",
        "shows_another": "render('title.html', {'conf': conf})",
        "gets_it": "getattr(conf, 'LIMIT')",
        "gets_another": "getattr(conf, 'TITLE')",
        "gets_any": "vars(conf)",
    }
    files = {
        "conf.py": "LIMIT = 'new'",
        "limit.html": "{{ conf.LIMIT }}",
        "title.html": "{{ conf.TITLE }}",
        "views.py": "import conf" + "".join(f"\n@app.post('/')\ndef {name}(): {body}" for name, body in bodies.items()),
    }
    assert code_of(impact_in(tmp_path, files)) == {"shows_it", "gets_it", "gets_any"}


def test_a_new_registration_affects_only_its_view(tmp_path):
    source = "class Orders: ...\nclass Users: ...\nrouter.register('new', Orders)\nrouter.register('users', Users)"
    impact = impact_in(tmp_path, {"api.py": source})
    assert (code_of(impact), reasons_of(impact)) == ({"Orders"}, [])


def test_a_callback_in_a_registration_affects_its_view(tmp_path):
    source = "class Pay: ...\napp.add_url_rule('/', view_func=Pay.as_view('pay', on_conflict=credit))"
    impact = impact_of_new_credit(tmp_path, {"app.py": IMPORT + source})
    assert ([each.name for each in impact.views], reasons_of(impact)) == (["Pay"], [])


@pytest.mark.parametrize(("package", "is_named"), [("site/__init__.py", False), ("site/manage.py", True)])
def test_a_module_with_the_name_of_one_of_python_is_named_only_if_it_can_hide_that(package, is_named):
    assert bool(Modules([package, "site/profile/views.py"]).named("profile.views")) == is_named


def test_tests_and_fixtures_are_affected_through_their_source(tmp_path):
    files = {
        "conftest.py": IMPORT + "@pytest.fixture\ndef app(): return App(on_conflict=credit)",
        "test_a.py": IMPORT + "def test_credit(): credit()\ndef test_other(): ...",
        "test_b.py": "class TestB:\n def test_one(self): new\n def test_two(self): ...",
        "test_c.py": "new()\ndef test_c(): ...",
    }
    impact = impact_of_new_credit(tmp_path, files)
    assert impact.tests.keys() == {"test_a.py::test_credit", "TestB.test_one", "test_c.py"}
    assert (impact.fixtures, reasons_of(impact)) == ({"app": "shop/money.py::credit"}, [])
    files["test_d.py"] = "from test_c import Base"
    assert impact_of_new_credit(tmp_path, files).reason_for_all == "test_c.py:1 has changed, and runs on import"


@pytest.fixture
def watched(tmp_path, monkeypatch, request):
    """Return a function that imports an installed copy of an edited module, and returns it with a way to run a test.

    A test is a list of functions, each of which is a request unless it is in a tuple.
    """
    (tmp_path / "installed").mkdir()
    monkeypatch.syspath_prepend(tmp_path / "installed")

    def load(source, installed=None, other_files=(), *, is_early=False):
        (tmp_path / "installed/edited_module.py").write_text(installed or source)
        watch = Watch(tmp_path, impact_in(tmp_path, {"src/edited_module.py": source, **dict(other_files)}))
        watch.pytest_runtest_logstart()

        def run_test(*steps):
            traces = []
            with watch.installed():
                for step in steps:
                    if isinstance(step, tuple):
                        step[0]()
                        continue
                    traces.append(RequestTrace())
                    with watch.following(traces[-1]):
                        step()
            results = Results()
            with monkeypatch.context() as patch:
                patch.setattr(request.node, "path", tmp_path / "test_it.py")
                unaffected = watch.end_test(request.node, "test", results)
            is_affected = [trace not in unaffected for trace in traces]
            return SimpleNamespace(is_affected=is_affected, reason="".join(results.edits.reasons_for_all))

        with contextlib.nullcontext() if is_early else watch.installed():
            return importlib.import_module("edited_module"), run_test

    yield load
    sys.modules.pop("edited_module", None)


VIEWS = """
from django.urls import path
class View:
    def __init__(self): self.name = "pay"
class Edited(View):
    def handle_conflict(self): return "new"
def same(request=None): ...
def edited(request=None):
    "Text."
    id(request)
    return "new"
class router:
    register = id
router.register(Edited)
urlpatterns = [path("same", same), path("edited", edited), path("lambda", lambda request: edited())]
"""


def test_each_request_that_uses_affected_code_is_affected_and_the_code_is_otherwise_the_same(watched):
    module, run_test = watched(VIEWS)
    assert run_test(module.same, module.edited, module.same).is_affected == [False, True, False]
    assert run_test(lambda: module.View().name, lambda: module.Edited().name).is_affected == [False, True]
    requests = [lambda path=path: [each.resolve(path) for each in module.urlpatterns] for path in ("same", "lambda")]
    assert run_test(*requests).is_affected == [False, True]
    assert (module.edited(), module.edited.__doc__, module.Edited().name) == ("new", "Text.", "pay")


def test_affected_code_outside_of_a_request_affects_the_later_requests_of_its_test(watched):
    module, run_test = watched(VIEWS)
    assert run_test(module.same, (module.edited,), module.same).is_affected == [False, True]
    assert run_test(module.same).is_affected == [False]


def test_a_module_that_was_imported_before_the_watch_is_marked_in_place(watched):
    source = "class Model: ...\nclass Wallet(Model):\n def add(self): return 'new'\n def same(self): ..."
    module, run_test = watched(source, is_early=True)
    outcome = run_test(module.Wallet().same, module.Wallet().add)
    assert (outcome.is_affected, outcome.reason, module.Wallet().add()) == ([False, True], "", "new")


@pytest.mark.parametrize(
    ("source", "reason"), [(VIEWS, "cannot be watched"), ("FILE = 'site.yml'", "read it on import")]
)
def test_what_an_early_import_may_have_done_affects_all_requests(watched, source, reason):
    _, run_test = watched(source, other_files={"site.yml": "new"}, is_early=True)
    assert reason in run_test().reason


def test_a_mark_adds_no_line_to_the_coverage(watched):
    module, _ = watched("def ship(request):\n if request:\n  return 'new'\nurlpatterns = [each for each in [ship]]")
    lines = set()

    def note_line(frame, event, _argument):
        if event == "line" and frame.f_code is module.ship.__code__:
            lines.add(frame.f_lineno)
        return note_line

    tracer = sys.gettrace()
    sys.settrace(note_line)
    module.ship(None)
    sys.settrace(tracer)
    assert lines == {2}


def test_any_other_file_matters_once_it_is_opened(watched, tmp_path):
    _, run_test = watched("", other_files={"shop/credit.sql": "new", "bank/credit.sql": ""})
    read, read_other = ((tmp_path / name / "credit.sql").read_text for name in ("shop", "bank"))
    assert run_test(read_other, (read,), list).is_affected == [False, True]
    assert run_test(list) == SimpleNamespace(is_affected=[False], reason="")
    assert run_test(read).is_affected == [True]
    assert run_test(list).reason == "shop/credit.sql has changed, and the tests have opened it"  # it may be cached


def test_a_file_that_the_application_opens_for_a_test_may_be_cached_for_any_request(watched, tmp_path):
    module, run_test = watched("def load(path): path.read_text()", other_files={"sql/credit.sql": "new"})
    outcome = run_test((lambda: module.load(tmp_path / "sql/credit.sql"),))
    assert outcome.reason == "sql/credit.sql has changed, and the tests have opened it"


@pytest.mark.parametrize(
    ("pattern", "may_have_read"), [("*.sql", True), ("queries", True), ("queries/*", True), ("*.csv", False)]
)
def test_an_early_import_may_have_found_a_file_by_a_wildcard(watched, pattern, may_have_read):
    _, run_test = watched(f"FILES = {pattern!r}", other_files={"queries/credit.sql": "new"}, is_early=True)
    assert bool(run_test().reason) == may_have_read


def test_a_function_that_only_returns_may_run_on_import(watched):
    source = "def limit(): return 'new'\nLIMIT = limit()\ndef limited(request=None): LIMIT\ndef same(request=None): ..."
    module, run_test = watched(f"{source}\nurlpatterns = [each for each in (limited, same)]")
    assert run_test(module.same, module.limited).is_affected == [False, True]


def test_a_request_that_renders_an_edited_template_is_affected_whatever_names_it(watched):
    _, run_test = watched("", other_files={"templates/edited.html": "new"})
    pages = {"edited.html": "", "same.html": "", "child.html": "{% extends parent %}"}
    page = jinja2.Environment(loader=jinja2.DictLoader(pages), autoescape=True).get_template("child.html")
    requests = [lambda name=name: page.render(parent=name) for name in ("same.html", "edited.html", "edited.html")]
    assert run_test(*requests).is_affected == [False, True, True]


@pytest.mark.parametrize(
    ("source", "installed", "expected"),
    [
        (VIEWS + "urlpatterns += [edited()]", None, "installed/edited_module.py:16"),
        (VIEWS + "id(edited)", None, "can be reached from src/edited_module.py:16, which runs on import"),
        (VIEWS, VIEWS.replace("new", "old"), "src/edited_module.py, whose calls cannot be watched in "),
    ],
    ids=["called on import", "registered on import", "outdated copy"],
)
def test_a_request_is_affected_if_the_marks_prove_nothing(watched, source, installed, expected):
    module, run_test = watched(source, installed)
    outcome = run_test(module.same)
    assert outcome.is_affected == [True]
    assert expected in outcome.reason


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
    assert tree.files == [".gitignore", "deleted.py", "edited.py", "nöw.py", "same.py"]
    assert {name: tree.read_old(name) for name in tree.changed} == {
        "deleted.py": b"old",
        "edited.py": b"old",
        "nöw.py": b"",
    }
    with pytest.raises(ConfigError, match="does not know the revision '--output=x'"):
        working_tree("--output=x", tmp_path)


@pytest.mark.slow
def test_only_the_requests_of_an_edited_view_are_examined(project):
    shop = project("django_shop")
    (shop.directory / ".gitignore").write_text("__pycache__\n")
    commit_all(shop.directory)
    outcome = shop.run("--fencepost-changed=HEAD")
    assert (outcome.exit_status, outcome.examined, outcome.report["requests"]) == (0, set(), 0)
    assert "nothing that differs from HEAD can affect a request" in outcome.output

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
    return __import__("django.urls").urls.resolve("/right/price").func(None)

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


@pytest.mark.parametrize(("function", "is_changed"), [("debit", True), ("rename", False)])
def test_a_tested_function_counts_as_changed_if_its_caller_may_have_lost_a_lock(
    tmp_path, request, function, is_changed
):
    watch = Watch(tmp_path, Impact(callees={"debit": "views.py::pay"}))
    trace = RequestTrace()
    trace.discovered = SimpleNamespace(name=function)
    with watch.following(trace):
        pass
    results = Results()
    watch.end_test(request.node, "test", results)
    assert bool(results.edits.changed_endpoints) == is_changed
