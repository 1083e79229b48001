"""PostgreSQL as a storage: each check has a database of its own, on one server for the whole run.

``cluster`` and ``databases`` also serve ``fencepost.race``, and work without psycopg. The other modules need it, and it
is optional and slow to import. Import them only for a target that uses PostgreSQL.
"""
