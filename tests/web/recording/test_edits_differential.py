"""After any sort of edit, ``--fencepost-changed`` finds what a full run finds, and leaves the rest out.

The project has an independent part for each sort, with its own tables, a view and no bug. A random chain of calls leads
from the view to a deposit. Mostly, only a replay takes that path, as if it had lost a race. Each edit adds a race.
"""

import random
from collections import defaultdict
from dataclasses import dataclass, field

import pytest

from tests.web.repositories import commit_all

IMPORTS = """
from django.db import connection, transaction
from django.db.models import F
from django.db.models.signals import post_save
from django.dispatch import receiver
from django.http import HttpResponse
from django.template.loader import render_to_string
from django.urls import path
from django.views import View
from shop.models import Receipt{n}, Visit{n}, Wallet{n}
"""
MODELS = """
class Visit{n}(models.Model):
    is_active = models.BooleanField(default=False)
class Wallet{n}(models.Model):
    balance = models.IntegerField(default=0)
    owner = models.TextField()
    def add_{n}(self):
        Wallet{n}.objects.update(balance=F("balance") + 10)  # add {n}
    def add_carelessly_{n}(self):
        Wallet{n}.objects.update(balance=self.balance + 10)
class Receipt{n}(models.Model):
    code = models.TextField(unique=True, null=True)  # code {n}
    def save(self, **options):
        super().save(**options)  # save {n}
"""
DEPOSITS = """
def careful():
    Wallet{n}.objects.update(balance=F("balance") + 10)
def careless():
    Wallet{n}.objects.update(balance=Wallet{n}.objects.get().balance + 10)
"""
LINKS = [
    "from shop.{next} import step",
    "from shop.{next} import *",
    "from . import {next} as the_{next}\ndef step(): getattr(the_{next}, 'st' + 'ep')()",
    "from .{next} import step as then\nclass Service:\n    def get(self): then()\ndef step(): Service().get()",
    "import shop.{next}\ndef step(): transaction.on_commit(shop.{next}.step)",
]
VIEWS = """
import shop.part{n}_0
def deposit(request):
    Visit{n}.objects.update(is_active=True)
    if connection.vendor == "postgresql" or {has_partner}:
        from shop import part{n}_2 as service
        service.step()
    return HttpResponse()
def deposit_carelessly(request):
    Wallet{n}.objects.get().add_carelessly_{n}()
    return HttpResponse()
class Deposit(View):
    def post(self, request):
        return deposit(request)
def rename(request):
    wallet = Wallet{n}.objects.get()
    wallet.owner = "bob"
    wallet.save(update_fields=["owner"])
    return HttpResponse()
urlpatterns = [path("deposit", {view}), path("rename", rename), path("other", deposit_carelessly)]
urlpatterns += [path("class", Deposit.as_view())]
"""
ROUTED = ["deposit", "Deposit.as_view()", "lambda request: deposit(request)"]
TEST = """
def test_{view}_{n}(client, db):
    Visit{n}.objects.create()
    Wallet{n}.objects.create()
    assert client.post("/{n}/{view}").status_code == 200
"""
MIGRATION = """
from django.db import migrations, models
class Migration(migrations.Migration):
    dependencies = {dependencies}
    operations = [{operations}]
"""
LEDGER = {
    "ledger/__init__.py": "",
    "ledger/migrations/__init__.py": "",
    "ledger/models.py": "from django.db import models\nclass Entry(models.Model):\n    code = models.TextField()",
    "ledger/migrations/0001_initial.py": MIGRATION.format(
        dependencies=[],
        operations="migrations.CreateModel('Entry', [('id', models.AutoField(primary_key=True)), "
        "('code', models.TextField(unique=True))])",
    ),
}
NOT_UNIQUE = MIGRATION.format(
    dependencies=[("ledger", "0001_initial")], operations="migrations.AlterField('entry', 'code', models.TextField())"
)
SETTINGS = """
INSTALLED_APPS += ["ledger"]
TEMPLATES = [{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True}]
"""
STEP = "shop/part{n}_0.py"


@dataclass
class Sort:
    """The last step of a part, and the edit that adds a race to it."""

    step: str
    file: str
    old: str
    new: str
    views: list[str] = field(default_factory=lambda: ["deposit"])
    """The views that have a test. The edit affects the last one."""


CAREFUL = "def step(): careful()"
LOCKED = """
from functools import wraps
def locked(function):
    @wraps(function)
    def run():
        with transaction.atomic():
            Wallet{n}.objects.select_for_update().get()
            function()
    return run
"""
SORTS = {
    "function": Sort(CAREFUL, STEP, "step(): careful", "step(): careless"),
    "pair": Sort(CAREFUL, "shop/part{n}.py", 'update_fields=["owner"]', "", ["deposit", "rename"]),
    "constant": Sort("IS_SAFE = True\ndef step(): careful() if IS_SAFE else careless()", STEP, "= True", "= False"),
    "alias": Sort("step = careful", STEP, "step = careful", "step = careless"),
    "import": Sort("from shop.deposits{n} import careful as step", STEP, "careful as", "careless as"),
    "class attribute": Sort(
        "class Policy:\n    add = careful\ndef step(): Policy.add()", STEP, "add = careful", "add = careless"
    ),
    "route": Sort(CAREFUL, "shop/part{n}.py", 'path("deposit", ', 'path("deposit", deposit_carelessly), path("old", '),
    "method": Sort(
        "def step(): Wallet{n}.objects.get().add_{n}()",
        "shop/models.py",
        'F("balance") + 10)  # add {n}\n',
        "self.balance + 10)\n",
    ),
    "hook": Sort(
        "def step(): Receipt{n}.objects.create()",
        "shop/models.py",
        "  # save {n}\n",
        "\n        Wallet{n}.objects.get().add_carelessly_{n}()\n",
    ),
    "signal": Sort(
        "@receiver(post_save, sender=Receipt{n})\ndef on_save(**_): careful()\ndef step(): Receipt{n}.objects.create()",
        STEP,
        "_): careful",
        "_): careless",
    ),
    "field": Sort(
        "def step(): Receipt{n}.objects.get_or_create(code='a')",
        "shop/models.py",
        "unique=True, null=True)  # code {n}\n",
        "null=True)\n",
    ),
    "migration": Sort(
        "from ledger.models import Entry\ndef step(): Entry.objects.get_or_create(code='a')",
        "ledger/migrations/0002_not_unique.py",
        "",
        NOT_UNIQUE,
    ),
    "template": Sort(
        "def step(): render_to_string('outer{n}.html', dict(wallet=Wallet{n}.objects.get()))",
        "shop/templates/inner{n}.html",
        "add_",
        "add_carelessly_",
    ),
    "decorator": Sort(LOCKED + "@locked\ndef step(): careless()", STEP, "@locked\n", ""),
    "lock in a decorator": Sort(LOCKED + "@locked\ndef step(): careless()", STEP, ".select_for_update()", ""),
    "test": Sort(CAREFUL, "test_shop.py", "", TEST.replace("{view}", "other"), ["deposit"]),
}


def write_project(directory, rng):
    routes = ", ".join(f"path('{n}/', include('shop.part{n}'))" for n in range(len(SORTS)))
    files = defaultdict(str, LEDGER)
    files["settings.py"] = (directory / "settings.py").read_text() + SETTINGS
    files["shop/views.py"] = f"from django.urls import include, path\nurlpatterns = [{routes}]"
    files["shop/models.py"] = "from django.db import models\nfrom django.db.models import F"
    files["test_shop.py"] = "from shop.models import *"
    for n, sort in enumerate(SORTS.values()):
        imports = IMPORTS.format(n=n)
        files["shop/models.py"] += MODELS.format(n=n)
        files[f"shop/part{n}.py"] = imports + VIEWS.format(
            n=n, view=rng.choice(ROUTED), has_partner=len(sort.views) > 1
        )
        files[f"shop/deposits{n}.py"] = imports + DEPOSITS.format(n=n)
        files[f"shop/part{n}_0.py"] = f"{imports}from shop.deposits{n} import *\n{sort.step.format(n=n)}"
        files[f"shop/templates/outer{n}.html"] = f"{{% include 'inner{n}.html' %}}"
        files[f"shop/templates/inner{n}.html"] = f"{{{{ wallet.add_{n} }}}}"
        for depth in (1, 2):
            files[f"shop/part{n}_{depth}.py"] = imports + rng.choice(LINKS).format(next=f"part{n}_{depth - 1}")
        for view in rng.sample(sort.views, len(sort.views)):
            files["test_shop.py"] += TEST.format(n=n, view=view)
    for name, source in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(source)


def apply_edit(directory, sort, n):
    """Replace the old text, or append the new one if there is none."""
    file, old, new = (text.replace("{n}", str(n)) for text in (sort.file, sort.old, sort.new))
    path = directory / file
    source = path.read_text() if path.exists() else ""
    assert not old or source.count(old) == 1
    path.write_text(source.replace(old, new) if old else source + new)


def findings_of(outcome):
    return {(each["symptom"], *sorted(each["endpoints"])) for each in outcome.report["findings"] if each["harmful"]}


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("seed", [0, 1])
def test_a_narrowed_run_finds_what_a_full_one_does(project, seed):
    """Each seed edits every other part."""
    shop = project("django_shop")
    write_project(shop.directory, random.Random(seed))
    commit_all(shop.directory)
    affected = set()
    for n, (name, sort) in list(enumerate(SORTS.items()))[seed::2]:
        apply_edit(shop.directory, sort, n)
        affected.add(f"POST /{n}/{'other' if name == 'test' else sort.views[-1]}")

    narrowed = shop.run("--fencepost-pairs=2", "--fencepost-changed=HEAD")
    full = shop.run("--fencepost-pairs=2")
    assert affected <= {endpoint for _, *endpoints in findings_of(full) for endpoint in endpoints}
    assert findings_of(narrowed) == findings_of(full)
    assert narrowed.report["changed"]["reasons_for_all"] == []
    assert narrowed.examined == affected
    old = {endpoint for each in narrowed.report["findings"] if each["old"] for endpoint in each["endpoints"]}
    assert old & affected == {endpoint for endpoint in affected if endpoint.endswith("/other")}  # only its test is new
