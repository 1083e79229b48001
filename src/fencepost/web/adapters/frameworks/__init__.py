"""Hooks that see each request of a test, whichever client makes it, and can serve it again in a fork."""
