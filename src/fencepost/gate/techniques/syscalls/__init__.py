"""The technique ``syscalls``: a system call fails, or the process is killed there.

``injections`` makes strace inject the fault, and ``streamed_trace`` gets the trace of the call out of the process.

With a thread pool, a fault may strike at a different point in each run.
"""
