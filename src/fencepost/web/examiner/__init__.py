"""Takes a job through its scenarios, one stage at a time, and collects the findings.

Runs in processes of its own, which the service starts.
"""
