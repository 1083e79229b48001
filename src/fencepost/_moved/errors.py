"""Moved to ``fencepost.base.errors``."""

from fencepost.base.errors import *
