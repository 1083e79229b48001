"""Everything that depends on where the code under test keeps its state.

``files``, ``sqlite``, ``postgres`` and ``redis`` use the same names for the same jobs:

- ``interceptor`` sees each statement or command, and makes it a failpoint.
- ``backend`` makes it a step of the scheduler, with a footprint.
- ``storage`` saves, restores and locks the state of a check file. The interface is in ``base``.
- ``database`` saves and restores the rows for ``fencepost.race``. The interface is in ``database``.

They share ``sql``, ``time`` and ``interception``. ``guard`` keeps the code under test away from the user's servers.
"""
