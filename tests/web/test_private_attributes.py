"""A release that has renamed a private attribute gives a clear error, and the tests keep their results."""

import django
import pytest
import sqlalchemy

RENAME_IN_INSTANCES = """
import {module}

def initialize(self, *arguments, original={module}.{owner}.__init__, **options):
    original(self, *arguments, **options)
    self.renamed = vars(self).pop("{name}")

{module}.{owner}.__init__ = initialize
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
            RENAME_IN_INSTANCES.format(
                module="sqlalchemy.dialects.sqlite.base", owner="SQLiteDialect", name="_json_serializer"
            )
            + "sqlalchemy.engine.default.DefaultDialect._json_serializer = None\n"
            + "del sqlalchemy.engine.default.DefaultDialect._json_serializer\n",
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
