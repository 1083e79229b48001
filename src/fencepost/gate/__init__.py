"""``fencepost gate``: runs the functions of a check file with every kind of fault, and compares them with a model.

A check passes through the packages in this order:

- ``plugin`` makes each check a pytest item, and ``runner`` gives it a process.
- ``target`` loads the check file. ``exercises`` and ``workers`` are the two other kinds of target.
- ``techniques`` inject the faults into the calls that ``engine`` makes and checks. ``building_blocks`` has the code
  that they share, and ``lock_techniques`` their versions for handles that hold a lock.
- ``violations`` holds the evidence of a bug. ``diagnosis`` explains it, ``reproducer`` writes a program that shows it,
  and ``report`` presents both.
"""
