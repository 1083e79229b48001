"""The runtime of reproducers: functions that inject a fault into the middle of a call.

A short reproducer imports these functions. A standalone reproducer has their source pasted in, as if all the modules
that it needs were one. Code in this package therefore follows four rules:

- Import only the standard library, drivers, psutil and this package.
- Import from this package by name, at module level, without ``as``: ``from ...threads import at_once``. These imports
  are dropped when the source is pasted, so ``threads.at_once`` would not resolve.
- Keep top-level names unique across the package. The exception is the functions that each storage defines for itself,
  such as ``before_statement``: a reproducer uses only one storage.
- Define names with ``def``, ``class`` or an assignment to a single name. Other statements are not pasted.
"""
