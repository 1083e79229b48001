"""Moved to ``fencepost.gate.engine.trial``."""

from fencepost.gate.engine.trial import *
