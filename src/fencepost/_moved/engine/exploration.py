"""Moved to ``fencepost.gate.engine.exploration``."""

from fencepost.gate.engine.exploration import *
