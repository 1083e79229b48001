"""Stops a process before it changes anything that is not Fencepost's own.

It is for calls that the user has not made: the replays of the plugin, and the drafts of ``fencepost try``. It guards
against mistakes, not against malice, and has three layers:

1. ``descriptors`` cuts a fork off from what is open already, and ``tripwires`` notices an attempt to use that.
2. ``audit`` sees what Python code is about to do, and can say exactly what that is.
3. ``kernel`` refuses what a C extension does by itself.

Invariants
----------
- A sandbox holds for every thread and fork of its process, and cannot be left. Who makes a call never matters, so
  whatever Fencepost itself needs must be in the ``Permit``, or be done before.
- A forbidden call ends the process. The code could catch an exception, and then seem to be harmless.
"""
