"""Serves a request again, in a sandbox and on the copy of the database.

Runs in forks of the test process: a *checkpoint* is made just before a request, and forks a *replay* for each run.
"""
