"""Runs the processes of a whole worker, and pauses them at failpoints, for a check or for its reproducer.

``controller`` and ``launcher`` run in the process that starts the workers. ``failpoints``, ``slow_job`` and
``statement_labels`` run in each worker. ``protocol`` defines what passes between the two sides.
"""
