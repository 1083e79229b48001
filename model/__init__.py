"""Pure reference models of ``worker.py`` and ``client.py``: no files, processes, clocks or randomness.

A state holds the rows of the SQLite tables. An operation is a function that takes a state and returns the next state
and the result of the call. ``stateful_tests`` and ``chaos`` compare the real implementations with these functions.

- ``worker.py`` and ``client.py`` say what each operation does.
- ``operations.py`` declares each operation: who calls it, what it may write, its fault hooks and its ``arguments.py``.
  An argument declares its ``columns.py``.
- ``calls.py`` applies a call to a model, ``transitions.py`` says what it has done, and ``results.py`` what it tells.
- ``guarantees.py`` says what the programs owe their callers.
- ``checker.py`` searches all sequences of calls, within bounds, for one that breaks a guarantee.
- ``comparison.py`` compares a program with its model.
"""
