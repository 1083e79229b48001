"""Asks the base revision of ``--fencepost-changed`` whether it has the errors that would fail the run.

A run only samples the pairs of requests, so no file of accepted findings can list all old errors. Instead, ``inquiry``
repeats the user's command in a ``checkout`` of the base, for only the tests of those errors. Within that command,
``respondent`` selects the tests and hands back what they have shown. ``reporting/base_revision.py`` compares the two.

Invariants
----------
- Nothing here runs unless an error would fail the run.
- Fencepost only reads the user's checkout and repository. A test may still reach them by a fixed path, or through a
  variable that names an ignored directory which was too large to copy.
- A run that has imported any code of the pull request, other than the tests that it was given, excuses nothing.
- Whatever goes wrong, the errors stand.
"""
