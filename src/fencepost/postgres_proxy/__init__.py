"""The proxy through which Fencepost sees and controls the statements of any PostgreSQL driver.

``routing`` sends a driver's connections to a ``proxy``, which starts a ``relay`` for each ``session``. The relay groups
the messages on the ``wire`` into ``requests``, and shows each request to an observer as an ``exchange``.
"""
