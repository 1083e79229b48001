"""Redis as a storage: each check has a server of its own, or a numbered database on the server of ``--database``.

Snapshots hold keys only. What ends with a connection is not kept: subscriptions, ``WATCH`` and blocked clients.
"""

from fencepost.storage.redis.storage import Redis

__all__ = ["Redis"]
