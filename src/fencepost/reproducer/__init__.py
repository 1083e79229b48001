"""Writes the timeline of a failed trial as a program that shows the bug.

A reproducer is plain Python on the library under test: each call is replaced by the body of its function in the check
file, with the arguments filled in. This package represents source code as a list of lines.

- ``writer`` assembles whole programs. It is the entry point.
- ``faults`` holds the built-in faults, which render themselves with the helpers in ``fault_writer``.
- ``calls`` writes single calls, using ``inliner`` for function bodies and ``literals`` for arguments.
- ``dependencies`` collects the imports and definitions that a program needs.
- ``standalone`` replaces imports from Fencepost by their source.
"""
