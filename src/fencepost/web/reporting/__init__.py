"""Turns the results into the summary, the report files and the exit status.

Runs in the main pytest process.
"""
