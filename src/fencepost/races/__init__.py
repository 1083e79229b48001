"""``fencepost.race``: explores the schedules of a few functions on a real database, within an ordinary test.

Triggers, views, the user's SQL functions, ``SERIALIZABLE``, and waits for a Python lock or a pool conflict with every
statement, so they multiply the schedules.
"""
