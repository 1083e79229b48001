"""Derives a ``Diagnostic`` from a violation, using only what was recorded during its trial."""
