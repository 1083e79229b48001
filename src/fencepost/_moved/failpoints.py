"""Moved to ``fencepost.storage.interception.failpoints``."""

from fencepost.storage.interception.failpoints import *
