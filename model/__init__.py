"""Pure reference models of ``worker.py`` and ``client.py``: no files, processes, clocks or randomness.

A state holds the rows of the SQLite tables. An operation is a function that takes a state and returns the next state
and the result of the call. ``stateful_tests`` and ``chaos`` compare the real implementations with these functions.

- ``worker.py`` and ``client.py`` say what each operation does.
- ``operations.py`` declares each operation, with its ``arguments.py`` and its fault hooks.
- ``calls.py`` applies a call to a model.
- ``guarantees.py`` says what the programs owe their callers, and ``reading.py`` how it reads a call.
- ``checker.py`` searches all sequences of calls, within bounds, for one that breaks a guarantee.
"""
