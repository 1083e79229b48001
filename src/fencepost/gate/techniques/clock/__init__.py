"""The ``clock`` technique: the clock changes between two calls.

``changes`` lists the changes, ``runs`` makes a call sequence with one of them, ``sources`` finds out which clocks the
code reads, and ``comparison`` decides whether a different outcome is a bug.
"""
