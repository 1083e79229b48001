"""The code that several techniques share, so that no technique has to import another.

- ``moments`` finds where a call can be paused, and ``rivals`` draws the calls that another client makes meanwhile.
- ``atomicity`` checks a call that was killed or has failed. ``forked_calls`` gets the outcome of a call out of a fork.
- ``random_programs`` draws sequences of calls with Hypothesis, which keeps the failing ones in ``example_database``.
- ``strace`` attaches strace to a fork, and ``syscall_table`` lists the system calls that work on files.
"""
