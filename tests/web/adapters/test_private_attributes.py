"""A release that has renamed what Fencepost uses gives a clear error, and the tests keep their results."""

import contextlib
import importlib
import smtplib
import sys
from importlib.metadata import version
from unittest import mock

import django
import pytest
import sqlalchemy

from fencepost.base.private import UnsupportedRelease, blaming_release
from fencepost.web.recording.recorder import Recorder
from fencepost.web.replay.effects import report_effects
from tests.storage.guard.support import guarded
from tests.web.replays import in_replay

RENAME_JSON_SERIALIZER = """
from sqlalchemy.dialects.sqlite.base import SQLiteDialect

SQLiteDialect._json_serializer = property(fset=lambda self, value: setattr(self, "renamed", value))
"""
RENAME_SETATTR = """
import inspect
import _pytest.monkeypatch as module

namespace = dict(vars(module))
source = inspect.getsource(module.MonkeyPatch).replace("._setattr", ".renamed")
exec("from __future__ import annotations\\n" + source, namespace)
for name in ("__init__", "setattr", "delattr", "undo"):
    setattr(module.MonkeyPatch, name, vars(namespace["MonkeyPatch"])[name])
patcher = module.MonkeyPatch()
"""
RENAME_EXECUTEMANY = """
from django.db.backends.utils import CursorWrapper

CursorWrapper.renamed = CursorWrapper._executemany
CursorWrapper.executemany = lambda self, sql, rows: self.renamed(sql, rows)
del CursorWrapper._executemany
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "selection", "rename", "message"),
    [
        pytest.param(
            "flask_counter",
            "counting",
            RENAME_JSON_SERIALIZER,
            f"SQLAlchemy {sqlalchemy.__version__} has no SQLiteDialect_pysqlite._json_serializer",
            id="sqlalchemy",
        ),
        pytest.param(
            "django_shop",
            "buying",
            RENAME_EXECUTEMANY,
            f"Django {django.__version__} has no CursorWrapper._executemany",
            id="django",
        ),
        pytest.param(
            "flask_counter",
            "counting",
            RENAME_SETATTR,
            f"pytest {pytest.__version__} has no MonkeyPatch._setattr",
            id="pytest",
        ),
    ],
)
def test_a_renamed_attribute_is_named(project, name, selection, rename, message):
    copy = project(name)
    (copy.directory / "new_release.py").write_text(rename)
    outcome = copy.run("-p", "new_release", "-k", selection)
    assert outcome.exit_status == 2
    assert message in " ".join(outcome.output.split())
    assert " passed" in outcome.output
    assert outcome.report["findings"] == []


@pytest.fixture
def install_rq(tmp_path, monkeypatch):
    """Return a function that puts an RQ 99 with these empty modules in the place of the real one."""

    def install(*modules, directory="site-packages"):
        package = tmp_path / directory / "rq"
        package.mkdir(parents=True)
        (package / "__init__.py").write_text("__version__ = '99'")
        for module in modules:
            (package / f"{module}.py").touch()
        monkeypatch.syspath_prepend(package.parent)

    names = ("rq", "rq.job", "rq.queue")
    for name in names:
        monkeypatch.delitem(sys.modules, name, raising=False)
    yield install
    for name in names:
        sys.modules.pop(name, None)


def failures_after_importing(module):
    recorder = Recorder()
    with recorder.installed():
        importlib.import_module(module)
    return [failure.partition(", which Fencepost needs")[0] for failure in recorder.results.failures]


@pytest.mark.parametrize(("module", "method"), [("celery.app.task", "Task.apply"), ("flask", "Flask.__call__")])
def test_the_recorder_names_a_missing_method(monkeypatch, module, method):
    monkeypatch.delattr(f"{module}.{method}")
    package = module.partition(".")[0]
    assert failures_after_importing(module) == [f"{package} {version(package)} has no {method}"]


def test_the_recorder_names_a_missing_class(install_rq):
    install_rq("job")
    assert failures_after_importing("rq.job") == ["rq 99 has no rq.job.Job"]


def test_the_recorder_names_a_missing_module(install_rq):
    install_rq()
    assert failures_after_importing("rq") == ["rq 99 has no rq.job"]


def test_a_project_may_have_a_package_with_the_name_of_a_library(install_rq):
    install_rq(directory="project")
    assert failures_after_importing("rq") == []


@pytest.mark.slow
def test_a_replay_names_a_missing_method(monkeypatch):
    monkeypatch.delattr("rq.queue.Queue.schedule_job")
    obstacle = in_replay(lambda link: report_effects(link, {})).obstacle
    assert f"rq {version('rq')} has no Queue.schedule_job" in obstacle


def test_an_application_cannot_catch_the_failure_of_a_late_patch(install_rq):
    def replay(link):
        report_effects(link, {})
        with contextlib.suppress(Exception):
            importlib.import_module("rq.queue")

    install_rq("queue")
    assert "rq 99 has no rq.queue.Queue" in in_replay(replay).obstacle


def test_mocks_and_fakes_may_lack_what_is_patched(monkeypatch):
    monkeypatch.setattr("rq.queue.Queue", type("FakeQueue", (), {}))
    monkeypatch.setattr(smtplib, "SMTP", mock.MagicMock)
    monkeypatch.setitem(sys.modules, "fastapi_mail", mock.MagicMock())
    assert in_replay(lambda link: report_effects(link, {})).obstacle == ""


def test_the_guard_refuses_a_driver_that_it_cannot_patch(monkeypatch):
    monkeypatch.delattr("asyncpg.connect_utils._connect_addr")
    with pytest.raises(UnsupportedRelease, match=f"asyncpg {version('asyncpg')} has no"), guarded():
        pass


def test_a_release_is_not_blamed_for_what_the_project_misses():
    with pytest.raises(AttributeError), blaming_release():
        django.no_such_function()
