"""Asks the base revision of ``--fencepost-changed`` whether it has the errors that would fail the run.

A run only samples the pairs of requests, so no file of accepted findings can list all old errors. Instead, ``inquiry``
repeats the user's command in a ``checkout`` of the base, for only the tests of those errors. Within that command,
``respondent`` selects the tests and hands back what they have shown. ``reporting/base_revision.py`` compares the two.

Invariants
----------
- Nothing here runs unless an error would fail the run.
- The user's checkout and repository are only read.
- A run that has imported any code of the pull request, other than the tests that it was given, excuses nothing.
- Whatever goes wrong, the errors stand.
"""
