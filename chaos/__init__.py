"""Techniques that need real processes, which die, stall and race. Begin with ``kill``."""
