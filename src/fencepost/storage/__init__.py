"""Save, restore and lock the state of a target, which is in files, in PostgreSQL or in Redis."""
