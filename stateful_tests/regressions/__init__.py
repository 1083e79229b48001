"""Failures of the model check and the state machines, kept as plain tests. The gate runs them first.

A check that fails writes such a test to the results directory. To keep it, copy it here.
"""
