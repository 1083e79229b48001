"""SQLite through ``sqlite3``, with the locks of the rollback journal and of the write-ahead log."""
