"""Connects each kind of storage to the scheduler: what a step is, what it touches, and when it waits."""
