"""PostgreSQL as a storage: each check has a database of its own, on one server for the whole run.

This package needs psycopg, which is optional and slow to import. Import it only for a target that uses PostgreSQL.
"""

from fencepost.storage.postgres.storage import Postgres

__all__ = ["Postgres"]
