"""The code that is specific to one web framework, task queue or ORM.

Each adapter has two halves. Its hook runs in the test process, and its ``Unit`` or ``Redirection`` runs in a replay.
"""
