"""Creates the copy of the test's database in PostgreSQL, and loads a snapshot into it."""
