"""Writes the timeline of a failed trial as a program that shows the bug.

A reproducer is plain Python on the code under test. This package represents source code as a list of lines.

- ``writer`` is the entry point. It returns a ``Draft``: the code, and the ``Expectation`` of what it does when run.
- ``symptoms`` says which part of a violation the program must show.
- ``steps`` writes the steps of a timeline, and ``calls`` a single call, with ``inliner`` and ``literals``.
- ``listing`` writes the programs that a violation gives line by line.
- ``faults`` writes a call with its fault, using the helpers in ``fault_writer``.
- ``check_file`` supplies the imports and definitions that a program needs, and ``names`` its variables.
- ``docstring`` says what a program shows. ``fencepost.gate.runner.confirmation`` formats the program, and runs it.
- ``standalone`` embeds the modules that a program imports from Fencepost.

Some programs cannot show their bug, and their findings then say so:

- A definition that is found only through ``globals()`` or ``getattr`` is missing, and ``__name__`` differs.
- If ``open`` recovers running jobs, a bug in such a job shows only if the path itself is an SQLite database.
- After a power loss, the files lack hard links and timestamps, and are opened on the real clock and at another path.
- The program of a whole worker advances only Python's clock, and does not inspect the storage.
"""
