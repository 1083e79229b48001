"""Stops the code under test before it writes to a file, or connects to a server, that the run does not own.

It guards against mistakes, not against malice. A ``Permit`` says what the run owns, and which exceptions the user has
named (``Policy``). Two layers enforce it:

1. ``audit`` sees what Python code is about to do, and can name the path or the host, and the line.
2. ``kernel`` refuses what C code and other programs do by themselves. It cannot report that.

Each way in has a subclass of ``audit.Sandbox``:

- ``runs.RunSandbox`` is for the calls that the user has written. It lets ordinary code work, with ``databases``,
  ``listeners``, ``logs`` and a ``home``. The processes of the gate and of reproducers ``entry.enter`` it for good, with
  the kernel's ``confinement``, and the harness does the like. ``fencepost.race`` applies only the first layer, and only
  to its actors.
- The plugin's replays are forks of a test, so their sandbox also cuts them off from what is open already
  (``descriptors``), and notices an attempt to use that (``tripwires``).

Invariants
----------
- A refusal comes before the action, and counts even if the code catches the exception.
- The kernel's layer holds for every thread and descendant, and cannot be left. So whatever Fencepost itself needs there
  must be in the permit, or go through the ``outbox``.
- A program, or ``c_code``, that the kernel cannot confine runs only if the user has named it.
"""
