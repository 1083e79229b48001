"""Hypothesis tests that compare ``worker.py`` and ``client.py`` with their reference models in ``model``.

Start with ``test_worker.py``, the state machine of the lease queue. ``test_client.py`` is that of the receiver.
The same seed generates the same sequences::

    pytest stateful_tests --hypothesis-seed=7
    python -m stateful_tests --seed 7  # also runs chaos, and has a shorter report

Three things make a run independent of luck. ``test_model.py`` checks the models against their guarantees.
``prefixes.py`` finds calls that lead to each of ``situations.py``. And ``coverage.py`` chooses the calls to which
``test_transactions.py`` adds a fault or a rival.

The other tests cover what the models leave out: invalid arguments, callbacks, files and the network. A failure is shown
as plain calls, and a sequence is also written as a test that can be kept in ``regressions``. ``docs/harness.md`` is the
manual.
"""
