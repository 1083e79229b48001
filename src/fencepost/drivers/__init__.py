"""The patches through which Fencepost sees what a program does to SQLite, PostgreSQL, Redis and files.

A patch only passes each operation to a hook. The hooks belong to the storages, the guard and the tools of reproducers.
"""
