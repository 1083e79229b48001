"""Reads the schema of the test's database, and turns it into definitions that recreate it in the copy."""
