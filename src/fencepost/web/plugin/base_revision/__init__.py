"""Asks the base revision of ``--fencepost-changed`` whether it has the errors that would fail the run.

A run only samples the pairs of requests, so no file of accepted findings can list all old errors. Instead, ``inquiry``
repeats the user's command in a ``checkout`` of the base, for only the tests of those errors. That ``process`` is in a
sandbox, which allows the ``contacts`` that the first run has made. Within it, ``respondent`` selects the tests and the
scenarios, and hands back what they have shown. ``reporting/base_revision.py`` compares the two runs.

A copy of the files does not undo all of a pull request: the installed packages, the environment and a database that
outlives the tests are still as that has left them. ``surroundings`` knows when this makes the base's answer worthless.

Invariants
----------
- No test runs unless an error would fail the run, and the base can answer for that error.
- The base writes no file and reaches no database that the first run has not. It only reads the user's checkout.
- If the two revisions may differ in their schemas, the base does not run on a database that has tables already.
- A run that has imported any code of the pull request, other than the tests that it was given, excuses nothing.
  Neither does one in which the sandbox has refused something.
- Whatever goes wrong, the errors stand.
"""
