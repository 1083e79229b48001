"""Where a system keeps its state, seen from outside: each kind of storage is one file."""
