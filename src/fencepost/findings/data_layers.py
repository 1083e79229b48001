"""The data layers in whose terms a fix can be given."""

import sys
from enum import StrEnum


class DataLayer(StrEnum):
    """That through which the code under test reaches its state: a storage, or an ORM on PostgreSQL."""

    FILES = "files"
    SQLITE = "sqlite"
    POSTGRESQL = "postgresql"
    REDIS = "redis"
    DJANGO = "django"
    SQLALCHEMY = "sqlalchemy"

    def with_orm(self) -> "DataLayer":
        """Return the ORM that this process has set up, in place of PostgreSQL.

        SQLite stays as it is, because the row locks of both ORMs do nothing there.
        """
        if self is not DataLayer.POSTGRESQL:
            return self
        django_apps = sys.modules.get("django.apps")
        if django_apps and django_apps.apps.ready:
            return DataLayer.DJANGO
        return DataLayer.SQLALCHEMY if "sqlalchemy.orm" in sys.modules else self
