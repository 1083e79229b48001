"""PostgreSQL. Its statements pass through ``fencepost.postgres_proxy``, which reproducers need as well.

These modules work with any driver, since installing one can change which driver the code under test picks:

- Administration: ``server`` creates and drops databases through a ``connection``, ``cluster`` runs a temporary server,
  and ``other_sessions`` sees who else is connected.
- Scheduling: ``backend`` makes each statement a step, with ``waits``, and the ``catalog`` in an ``analyzer_cache``.
- State for ``fencepost.race`` and the plugin: ``database``, with ``saved_rows``, ``row_text`` and ``sequences``.
- Fault injection for the gate: ``interceptor``, ``faults`` and ``clock``.

The gate's ``storage`` needs psycopg, which is optional and slow to import. It keeps ``snapshots`` of a database, with
its ``settings``, on its ``own_server`` or on an ``external_server``.
"""
