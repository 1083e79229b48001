"""Hypothesis tests that compare ``worker.py`` and ``client.py`` with their reference models in ``model``.

``test_model.py`` first checks the models against their guarantees. ``test_worker.py`` and ``test_client.py`` have the
rules of the two state machines. ``prefixes.py`` finds calls that lead to each of ``situations.py``, and Hypothesis goes
on from there with random calls and kills. The same seed generates the same sequences::

    pytest stateful_tests --hypothesis-seed=7
    python -m stateful_tests --seed 7  # also runs chaos, and has a shorter report

``comparison.py`` runs each call on both sides. A failure is shrunk, shown as plain calls, and written as a test that
can be kept in ``regressions``.

``test_transactions.py`` makes one call in an arbitrary state, with a fault or a rival. The other files cover what the
models leave out: invalid arguments, callbacks, files and the network. ``reports.py`` shows their failures.
``docs/harness.md`` is the manual.
"""
