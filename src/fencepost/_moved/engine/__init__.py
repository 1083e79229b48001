"""Moved to ``fencepost.gate.engine``."""
