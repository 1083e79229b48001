"""Redis, with any client that uses Python's sockets.

Each check has a server of its own, or a numbered database on the server of ``--database``. Snapshots hold keys only.
What ends with a connection is not kept: subscriptions, ``WATCH`` and blocked clients.
"""
