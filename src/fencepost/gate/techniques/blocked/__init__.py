"""The technique ``blocked``: another connection holds a lock during a call.

``timeouts`` is the part that finds the lock errors of SQLite against which no timeout helps.
"""
