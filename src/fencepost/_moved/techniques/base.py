"""Moved to ``fencepost.gate.techniques.base``."""

from fencepost.gate.techniques.base import *
