"""The pytest hooks, and the options that they read. ``_fencepost_pytest`` imports each module only when it is needed.

Runs in the pytest processes.
"""
