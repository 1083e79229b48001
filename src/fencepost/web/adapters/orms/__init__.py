"""Hooks that see the statements of an ORM, and can point it at the copy of the database in a fork."""
