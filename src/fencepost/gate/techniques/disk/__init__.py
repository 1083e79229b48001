"""Trace and simulate what a process does to its disk, and inject faults into it.

- ``syscall_table`` lists the system calls that work on files, and ``strace`` attaches strace to a forked process.
- ``injections`` makes one of those system calls fail, for the technique ``syscalls``.
- ``recorder`` turns a traced run into ``events``. ``simulator`` replays them, and ``crash_states`` chooses the states
  that a power loss could leave, for the technique ``power_cut``. ``ext4`` narrows them down to those of ext4.
"""
