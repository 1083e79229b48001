"""Pure reference models of ``worker.py`` and ``client.py``: no files, processes, clocks or randomness.

A state holds the rows of the SQLite tables. An operation is a function that takes a state and returns the next state
and the result of the call. ``stateful_tests`` and ``chaos`` compare the real implementations with these functions.

``operations.py`` lists the operations, each with its model, its arguments and its fault hooks.
"""
