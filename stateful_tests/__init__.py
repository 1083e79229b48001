"""Hypothesis tests that compare ``worker.py`` and ``client.py`` with their reference models in ``model``.

Start with the two state machines, ``test_worker.py`` and ``test_client.py``. Hypothesis generates sequences of calls,
and shrinks one that fails. The same seed generates the same sequences::

    pytest stateful_tests --hypothesis-seed=7

``comparison.py`` runs each call on both sides. A failure is shown as plain calls, and written as a test that can be
kept in ``regressions``.

``test_transactions.py`` makes one call in an arbitrary state, with a fault or a rival. The other files cover what the
models leave out: invalid arguments, callbacks, files and the network.
"""
