"""Derives a ``Diagnostic`` from a violation, using only what was recorded during its trial.

- ``diagnose`` is the entry point.
- ``evidence`` arranges the recorded calls, and ``impacts`` tells what each of their accesses reads and writes.
- ``races`` and ``faults`` have a rule for each specific kind. A rule applies only if the traces show the pattern of
  that kind. Where the pattern alone is not enough, ``counterfactuals`` asks the model to confirm it.
- ``symptoms`` describes whatever no rule explains, with a general kind.
- ``differences``, ``timelines`` and ``remedies`` provide the other parts of a diagnostic.
"""
