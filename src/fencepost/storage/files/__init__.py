"""Plain files and their locks. The storage also covers SQLite, whose databases are files.

- State: ``storage`` keeps snapshots of a ``directory``.
- Scheduling: ``backend``, with ``footprints``.
- Interceptors: ``opens``, ``locks``, ``times`` and ``trace``.
"""
