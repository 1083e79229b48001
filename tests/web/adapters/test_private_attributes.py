"""A release that has renamed a private attribute gives a clear error, and the tests keep their results."""

import django
import pytest
import sqlalchemy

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
