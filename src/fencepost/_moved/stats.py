"""Moved to ``fencepost.gate.stats``."""

from fencepost.gate.stats import *
