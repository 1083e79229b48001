"""An edit affects the tested functions that it may call, and no others that merely have the same name."""

import pytest

from fencepost.web.recording.edits.git import working_tree
from fencepost.web.recording.edits.impact import impact_of
from tests.web.recording.support import impact_in
from tests.web.repositories import commit_all

DJANGO = """
class Account(models.Model):
    is_muted = models.BooleanField()
    def save(self): ...
class Meter(models.Model):
    latest = models.ForeignKey("Reading")
    def read(self): return Reading()
class Reading(models.Model):
    meter = models.ForeignKey(Meter, related_name="history")
    def save(self): ...
    def delete(self): ...
    def add(self): ...
class Estimate(Reading): ...
"""
SQLALCHEMY = """
class Base(DeclarativeBase): ...
class Account(Base):
    is_muted: Mapped[bool]
    def save(self): ...
class Meter(Base):
    latest: Mapped["Reading | None"] = relationship()
    def read(self): return Reading()
class Reading(Base):
    meter = relationship(Meter, backref="history")
    def save(self): ...
    def delete(self): ...
    def add(self): ...
class Estimate(Reading): ...
Base.metadata.create_all(engine)
"""
HELPERS = """
from shop.models import Account, Reading
def persist(row): row.save()
def find(): return Reading.objects.get()
def delete(): Reading.objects.get().delete()
class AccountForm(ModelForm):
    class Meta: model = Account
class ReadingForm(ModelForm):
    class Meta: model = Reading
"""
VIEW = """
from shop.models import *
from shop.helpers import AccountForm, ReadingForm, find, persist
@app.post("/")
def view(request):
    "new", 0
    {}
"""


def callees_of_view(directory, body, models=DJANGO, files=()):
    project = {"shop/models.py": models, "shop/helpers.py": HELPERS, "shop/views.py": VIEW.format(body)}
    return impact_in(directory, project | dict(files)).callees.keys()


@pytest.mark.parametrize("models", [DJANGO, SQLALCHEMY], ids=["django", "sqlalchemy"])
@pytest.mark.parametrize(
    "body",
    [
        "account = Account.objects.get(); account.save()",
        "account = session.get(Account, 1); session.add(account); session.delete(account); account.save()",
        "for reading in Account.objects.all(): persist(reading)",
        "AccountForm(request.POST).save()",
        "Account.objects.create()",
    ],
)
def test_a_method_of_one_model_is_not_that_of_another(tmp_path, models, body):
    assert callees_of_view(tmp_path, body, models) - {"persist"} == {"view", "Account.save"}


@pytest.mark.parametrize("models", [DJANGO, SQLALCHEMY], ids=["django", "sqlalchemy"])
@pytest.mark.parametrize(
    "body",
    [
        "if untested: Reading().save()",
        "Reading.objects.create()",
        "Estimate().save()",
        "persist(find())",
        "ReadingForm(request.POST).save()",
        "Meter.objects.get().latest.save()",
        "Meter.objects.get().read().save()",
        "Meter.objects.get().history.first().save()",
        "Meter.objects.get().reading_set.first().save()",
        "apps.get_model('shop', 'Reading')().save()",
        "apps.get_model(label)().save()",
        "comment.content_object.save()",
        "on_commit(find().save)",
        "getattr(find(), 'save')()",
    ],
)
def test_a_method_may_be_called_wherever_its_instance_comes_from(tmp_path, models, body):
    assert "Reading.save" in callees_of_view(tmp_path, body, models)


IMPORT = "from shop.helpers import find\n"


@pytest.mark.parametrize(
    "files",
    [
        {"settings.py": "INSTALLED_APPS = []\nAUTH_USER_MODEL = 'shop.Reading'"},
        {"settings.py": "INSTALLED_APPS = []\nMIDDLEWARE = ['shop.helpers.find']"},
        {"app.py": IMPORT + "@login.user_loader\ndef load(key): return find()"},
        {"app.py": IMPORT + "register_converter(find)"},
        {"app.py": IMPORT + "def create_app():\n @app.before_request\n def load(): g.row = find()"},
        {"app.py": IMPORT + "from shop.views import view\n@app.post('/')\ndef outer(): view(find())"},
        {"test_it.py": IMPORT + "from shop.views import view\ndef test_it(): view(find())"},
        {
            "conftest.py": IMPORT + "@fixture\ndef given(): return find()",
            "test_it.py": "from shop.views import view\ndef test_it(given): view(given)",
        },
        {
            "test_it.py": IMPORT
            + "from shop.views import view\nclass T:\n def setUp(self): self.a = find()\n"
            + " def test_it(self): view(self.a)"
        },
    ],
    ids=["user", "middleware", "hook", "registration", "attribute", "caller", "test", "fixture", "set-up"],
)
def test_an_instance_may_be_handed_to_the_edited_code(tmp_path, files):
    assert "Reading.save" not in callees_of_view(tmp_path, "request.row.save()")
    assert "Reading.save" in callees_of_view(tmp_path, "request.row.save()", files=files)


@pytest.mark.parametrize(("options", "is_called"), [("{}", False), ("{'polymorphic_on': 'kind'}", True)])
def test_a_polymorphic_query_yields_subclasses(tmp_path, options, is_called):
    models = f"class Pet(Base):\n kind = Column()\n __mapper_args__ = {options}\nclass Cat(Pet):\n def feed(self): ..."
    assert ("Cat.feed" in callees_of_view(tmp_path, "session.get(Pet, 1).feed()", models)) == is_called


@pytest.mark.parametrize(
    ("base", "attribute"),
    [
        ("owner = models.ForeignKey('Owner', related_name='%(app_label)s_%(class)ss')", "shop_cats"),
        ("class Meta: default_related_name = 'pets'", "pets"),
        ("pass", "cat"),
    ],
)
def test_a_base_class_may_name_the_relation_that_yields_a_model(tmp_path, base, attribute):
    models = f"class Pet(models.Model):\n {base}\nclass Cat(Pet):\n def feed(self): ..."
    assert "Cat.feed" not in callees_of_view(tmp_path, "row.other.feed()", models)
    assert "Cat.feed" in callees_of_view(tmp_path, f"row.{attribute}.feed()", models)


def test_an_edited_mixin_may_call_the_methods_of_its_models(tmp_path):
    mixin = "class Kept:\n def archive(self): 'new', self.save()\nclass Note(Kept, Model):\n def save(self): ..."
    callees = impact_in(tmp_path, {"shop/models.py": DJANGO + mixin}).callees
    assert callees.keys() == {"Kept.archive", "Note.save"}


def test_a_function_that_has_lost_its_caller_is_affected(tmp_path):
    (tmp_path / "bank.py").write_text("def credit(): ...")
    (tmp_path / "app.py").write_text("from bank import credit\n@app.post('/')\ndef pay(): lock(); credit()")
    commit_all(tmp_path)
    (tmp_path / "app.py").write_text("@app.post('/')\ndef pay(): lock()")
    assert "credit" in impact_of(working_tree("HEAD", tmp_path), []).callees
