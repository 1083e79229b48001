"""The data layers in whose terms a fix can be given."""

import sys
from collections.abc import Iterator
from enum import StrEnum

from fencepost.base.call_sites import CallStack


class DataLayer(StrEnum):
    """That through which the code under test reaches its state: a storage, or an ORM on PostgreSQL."""

    FILES = "files"
    SQLITE = "sqlite"
    POSTGRESQL = "postgresql"
    REDIS = "redis"
    DJANGO = "django"
    SQLALCHEMY = "sqlalchemy"

    def with_orm(self, stack: CallStack) -> DataLayer:
        """Return the ORM that the modules in this stack use, in place of PostgreSQL.

        SQLite stays as it is, because the row locks of both ORMs do nothing there.
        """
        if self is not DataLayer.POSTGRESQL:
            return self
        origins = set(_origins_of_globals({site.path for site in stack}))
        if any(origin.startswith("django.db.") for origin in origins):
            return DataLayer.DJANGO
        return DataLayer.SQLALCHEMY if any(origin.startswith("sqlalchemy.") for origin in origins) else self


def _origins_of_globals(paths: set[str]) -> Iterator[str]:
    """Yield the modules that define the classes which these files use, with their base classes.

    A call stack omits the frames of an ORM, but a module that uses one holds a model or a session. This looks only at
    types, since a lazy object such as Flask's ``request`` would act on any other question.
    """
    namespaces = [getattr(module, "__dict__", {}) for module in list(sys.modules.values())]
    for namespace in namespaces:
        if namespace.get("__file__") in paths:
            for value in list(namespace.values()):
                cls = value if issubclass(type(value), type) else type(value)
                yield from (str(base.__module__) for base in cls.__mro__)
