"""After random edits, ``--fencepost-changed`` finds whatever a full run finds.

The project has independent parts, each with a table, two views and no bug. A random chain of calls leads from one view
to a deposit, often on a path that only a replay takes. Each edit adds a race to one part.
"""

import random

import pytest

from tests.web.recording.test_edits import commit_all

PARTS = 4
IMPORTS = """
from django.db import connection, transaction
from django.db.models import F
from django.http import HttpResponse
from django.urls import path
from django.views import View
from shop.models import *
"""
MODELS = """
class Wallet{n}(models.Model):
    balance = models.IntegerField(default=0)
    owner = models.TextField()
    is_active = models.BooleanField(default=False)
"""
DEPOSIT = """
IS_CAREFUL = True
def careless():
    Wallet{n}.objects.update(balance=Wallet{n}.objects.get().balance + 10)
def step():
    if not IS_CAREFUL:
        return careless()
    Wallet{n}.objects.update(balance=F("balance") + 10)
"""
LINKS = [
    "from shop.{next} import step",
    "from shop.{next} import *",
    "from . import {next} as the_{next}\ndef step(): getattr(the_{next}, 'st' + 'ep')()",
    "from .{next} import step as then\nclass Service:\n    def get(self): then()\ndef step(): Service().get()",
    "import shop.{next}\ndef step(): transaction.on_commit(shop.{next}.step)",
    "def step():\n    if connection.vendor == 'postgresql':\n        from .{next} import step\n        step()",
]
VIEWS = """
from shop import part{n}_2 as service{n}
class Deposit(View):
    def post(self, request):
        Wallet{n}.objects.update(is_active=True)
        service{n}.step()
        return HttpResponse()
def rename(request):
    wallet = Wallet{n}.objects.get()
    wallet.owner = "bob"
    wallet.save(update_fields=["owner"])
    return HttpResponse()
urlpatterns = [path("deposit", Deposit.as_view()), path("rename", rename)]
"""
TEST = """
def test_{view}_{n}(client, db):
    Wallet{n}.objects.create()
    assert client.post("/{n}/{view}").status_code == 200
"""
EDITS_OF_FUNCTIONS = [
    ("shop/part{n}_0.py", 'F("balance")', "Wallet{n}.objects.get().balance"),
    ("shop/part{n}_0.py", "if not", "if"),
    ("shop/part{n}.py", 'update_fields=["owner"]', ""),
]
OTHER_EDITS = [
    ("shop/part{n}_0.py", "= True", "= False"),
    ("shop/part{n}_0.py", "def step", "step = careless\ndef former_step"),
]


def write_project(directory, rng):
    routes = ", ".join(f"path('{n}/', include('shop.part{n}'))" for n in range(PARTS))
    files = {
        "shop/views.py": f"from django.urls import include, path\nurlpatterns = [{routes}]",
        "shop/models.py": "from django.db import models",
        "test_shop.py": "from shop.models import *",
    }
    for n in range(PARTS):
        files["shop/models.py"] += MODELS.format(n=n)
        files[f"shop/part{n}.py"] = IMPORTS + VIEWS.format(n=n)
        files[f"shop/part{n}_0.py"] = IMPORTS + DEPOSIT.format(n=n)
        for depth in (1, 2):
            files[f"shop/part{n}_{depth}.py"] = IMPORTS + rng.choice(LINKS).format(next=f"part{n}_{depth - 1}")
        for view in rng.sample(["deposit", "rename"], 2):
            files["test_shop.py"] += TEST.format(n=n, view=view)
    for name, source in files.items():
        (directory / name).write_text(source)


def findings_of(outcome):
    return {(each["symptom"], *sorted(each["endpoints"])) for each in outcome.report["findings"] if each["harmful"]}


@pytest.mark.slow
@pytest.mark.parametrize(("seed", "other_edits"), [(0, 0), (1, 0), (2, 1)])
def test_a_narrowed_run_finds_what_a_full_one_does(project, seed, other_edits):
    rng = random.Random(seed)
    shop = project("django_shop")
    write_project(shop.directory, rng)
    commit_all(shop.directory)
    edits = [*EDITS_OF_FUNCTIONS, *rng.sample(OTHER_EDITS, other_edits)]
    for n, edit in zip(rng.sample(range(PARTS), len(edits)), edits, strict=True):
        shop.edit([[text.format(n=n) for text in edit]])

    narrowed = shop.run(f"--fencepost-pairs={PARTS}", "--fencepost-changed=HEAD")
    full = shop.run(f"--fencepost-pairs={PARTS}")
    assert len(findings_of(full)) >= len(edits)
    assert findings_of(narrowed) == findings_of(full)
    assert len(narrowed.report["changed"]["unaffected"]) == (0 if other_edits else 2 * PARTS - len(edits))
