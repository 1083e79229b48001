"""Derives a ``Diagnostic`` from a violation, using only what was recorded during its trial.

- ``diagnose`` is the entry point.
- ``evidence`` arranges the recorded calls, and ``impacts`` tells what each of their accesses reads and writes.
- ``races`` and ``faults`` have a rule for each specific kind. A rule applies only if the traces show the pattern of
  that kind. Where the pattern alone is not enough, ``counterfactuals`` asks the model to confirm it.
- ``symptoms`` describes whatever no rule explains, with a general kind.
- ``differences``, ``timelines`` and ``remedies`` provide the other parts of a diagnostic.

The rules see tables, keys and files, but neither rows nor what a procedure or a script does. No verdict rests on them.

=========================== ============================================= ============================================
Kind                        The traces show                               The model confirms
=========================== ============================================= ============================================
``lost-update``             A reads X, B commits to X, A overwrites X.    All is correct without B; both would write.
``check-then-act``          A reads X, B commits to X, A writes.
``inconsistent-read``       A reads X, B commits to X, A only reads on.   All is correct without A.
``partial-write``           A call with a fault has committed something.  The state is neither the old nor the new.
``partial-write``           A reads X within the writes of B.             All is correct without A.
``acknowledged-write-lost`` A call returned despite a fault, or before.   All is correct without that call.
``duplicate-write``         A call repeats a write after a fault.         All is correct if the call is repeated.
``lock-not-released``       A call meets the lock of an earlier one.
=========================== ============================================= ============================================

``races/anomalies.py`` does the same for ``race`` and the plugin, and ``test_three_ways.py`` shows that they agree.
"""
