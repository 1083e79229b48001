"""The techniques for a check file whose handles hold a lock; see ``inference.lock_model``.

The other techniques start from a snapshot, and observe through a new handle. Neither includes what a handle holds. So a
trial here reaches its start by making calls, and ends by asking each client for the lock. The techniques keep their
names, and use the same scheduler, checker, diagnosis and reproducer tools.
"""
