"""Queues the requests of all test processes as jobs, chooses pairs among them, and hands the jobs to examiners.

Runs in a process of its own, which ``launcher`` starts.
"""
