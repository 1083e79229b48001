"""Gives the replays of one execution a private copy of the files that they use.

A replay sees three levels, and can write only to the first:

1. the *changes* of its execution, which all replays of that execution share;
2. the *originals* of its checkpoint: each file as it was when a replay first used it;
3. the real files.

The test goes on while its request is examined. It has made the request itself, may delete its directories, and later
tests use them too. So the originals leave out what was created after the request began, and once a file
is among them, no test can change it between two executions that are compared with each other.

``layers`` holds the copies, ``overlay`` maps a path to one of them, and ``patches`` makes Python's functions ask it.

Invariants
----------
- This package only chooses paths. What it does with them passes the sandbox like any other call, so a function that
  bypasses it, or a mistake in it, ends the replay and does no harm.
- A layer has a directory before it has anything in that directory.
- Of the operations on files, only a lock is a step. Any other belongs to the step before it, so races in files are not
  explored.

Rejected alternatives
---------------------
- A mount namespace with overlayfs. It would also cover C code, but containers and macOS do not allow it.
- Redirecting ``MEDIA_ROOT`` and ``tmp_path``. Every application has its own name for such a directory.
- Copying the directories before each request. Nobody knows then which ones it will use.
"""
