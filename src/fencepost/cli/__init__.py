"""The gate: every check of every technique as a test of pytest, and one verdict."""
