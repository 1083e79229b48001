"""Watches the requests of a test, and keeps a checkpoint and a snapshot of each one that does something new.

Runs in the test process. Nothing here may change what a test sees.
"""
