"""Moved to ``fencepost.gate.techniques``."""
