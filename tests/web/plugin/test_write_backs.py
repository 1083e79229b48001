"""A pull request adds a correct view beside an old ``save()`` of a whole row. It is red only if that is protected."""

import pytest

from tests.web.conftest import Project
from tests.web.repositories import commit_all

pytestmark = pytest.mark.slow

SETTINGS = """
SECRET_KEY = "only for tests"
INSTALLED_APPS = ["marina"]
ROOT_URLCONF = "marina.views"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
"""
MODELS = """
from django.db import models

class Pier(models.Model):
    pass

class Berth(models.Model):
    owner = models.TextField(default="")
    version = models.IntegerField(default=0)
    wants_news = models.BooleanField(default=True)
"""
VIEWS = """
from django.db import connection, transaction
from django.http import HttpResponse
from django.urls import path
from marina.models import Berth, Pier

@transaction.atomic
def rename(request):
{body}
    return HttpResponse()

urlpatterns = [path("rename", rename)]
"""
NEW_VIEW = """
def opt_out(request):
    Berth.objects.update(wants_news=False)
    return HttpResponse()

urlpatterns += [path("opt_out", opt_out)]
"""
TEST = """
def test_{0}(client, db):
    from marina.models import Berth, Pier
    Pier.objects.create(pk=1)
    Berth.objects.bulk_create([Berth(pk=1), Berth(pk=2)])
    assert client.post("/{0}").status_code == 200
"""

SAVES_EACH_ROW = """
    for berth in Berth.objects.order_by("pk"):
        berth.owner = "ann"
        berth.save()"""
LOCKS_THE_PARENT = f"""
    Pier.objects.select_for_update().get(){SAVES_EACH_ROW}"""
LOCKS_BY_A_WRITE = f"""
    Pier.objects.update(id=1){SAVES_EACH_ROW}"""
SHARES_A_LOCK = f"""
    if connection.vendor == "postgresql":
        connection.cursor().execute("SELECT id FROM marina_pier FOR SHARE"){SAVES_EACH_ROW}"""
SHARES_AN_ADVISORY_LOCK = SHARES_A_LOCK.replace("id FROM marina_pier FOR SHARE", "pg_advisory_xact_lock_shared(1)")
COMPARES_A_VERSION = """
    while True:
        berth = Berth.objects.get(pk=1)
        values = {"owner": "ann", "version": berth.version + 1, "wants_news": berth.wants_news}
        if Berth.objects.filter(pk=1, version=berth.version).update(**values):
            break"""


def pull_request(directory, old_body, new_body, models=MODELS):
    files = {
        "pytest.ini": "[pytest]\naddopts = --ds=settings",
        ".gitignore": "__pycache__\nresults",
        "settings.py": SETTINGS,
        "marina/__init__.py": "",
        "marina/models.py": MODELS,
        "marina/views.py": VIEWS.format(body=old_body),
        "test_marina.py": TEST.format("rename"),
    }
    edits = {
        "marina/models.py": models,
        "marina/views.py": VIEWS.format(body=new_body) + NEW_VIEW,
        "test_marina.py": TEST.format("rename") + TEST.format("opt_out"),
    }
    (directory / "marina").mkdir()
    for name, text in files.items():
        (directory / name).write_text(text)
    commit_all(directory)
    for name, text in edits.items():
        (directory / name).write_text(text)
    outcome = Project(directory).run("--fencepost-changed=HEAD")
    assert "to see which errors are old" not in outcome.output  # the base has no such view
    return outcome.exit_status, {each["old"] for each in outcome.report["findings"] if each["harmful"]}


@pytest.mark.parametrize(
    "models", [MODELS, f"{MODELS}    size = models.IntegerField(default=0)"], ids=["", "new field"]
)
def test_the_old_bug_is_shown_but_does_not_fail_the_run(tmp_path, models):
    assert pull_request(tmp_path, SAVES_EACH_ROW, SAVES_EACH_ROW, models) == (0, {True})


@pytest.mark.parametrize(
    "body",
    [LOCKS_THE_PARENT, LOCKS_BY_A_WRITE, SHARES_A_LOCK, SHARES_AN_ADVISORY_LOCK, COMPARES_A_VERSION],
    ids=["lock", "write", "shared", "shared advisory", "version"],
)
def test_a_new_view_that_ignores_the_protection_of_old_code_fails(tmp_path, body):
    assert pull_request(tmp_path, body, body) == (1, {False})


def test_so_does_a_pull_request_that_also_removes_the_protection(tmp_path):
    assert pull_request(tmp_path, LOCKS_THE_PARENT, SAVES_EACH_ROW) == (1, {False})
