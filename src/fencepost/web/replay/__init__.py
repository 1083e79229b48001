"""Runs in forks of the test process, which serve a request again on the copy of the database."""
