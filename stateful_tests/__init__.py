"""Hypothesis state machines that compare ``worker.py`` and ``client.py`` with their reference models in ``model``.

Hypothesis generates sequences of calls, and shrinks one that fails. The same seed generates the same sequences::

    pytest stateful_tests --hypothesis-seed=7
"""
