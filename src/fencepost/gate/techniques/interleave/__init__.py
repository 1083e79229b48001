"""The technique ``interleave``: it explores the schedules of concurrent calls.

``races`` chooses the calls, ``explorer`` shares out the schedules among them, and ``trials`` runs and checks one
schedule, with the help of ``actors``. ``findings`` confirms and shrinks a failure. ``tasks`` stands apart: it switches
between two tasks on one handle, at their waits.
"""
