"""Redis, with any client that uses Python's sockets.

Each check has a server of its own, or a numbered database on the server of ``--database``. Snapshots hold keys only.
What ends with a connection is not kept: subscriptions, ``WATCH`` and blocked clients.

- State: ``storage`` keeps ``snapshots`` through a ``connection`` to its ``own_server`` or an ``external_server``.
- Scheduling: ``backend``, with ``footprints``, ``blocking`` and ``responses``.
- Fault injection: ``interceptor``, ``faults``, ``clock`` and ``timeouts``.
- Checks on the code under test: ``confinement`` and ``traffic``.
"""
