"""Chooses what happens to a request, such as a double submit or a crash, and searches for a harmful schedule.

Runs in an examiner.
"""
