"""The technique ``forks``: a fork uses the handle that its parent has opened.

``exits`` ends a fork in the middle of its parent's call, and ``exit_handlers`` limits the handlers that the fork then
runs. ``waits`` tells a wait for a lock from a deadlock.
"""
