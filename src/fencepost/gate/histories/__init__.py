"""Reads histories that were recorded elsewhere, such as Jepsen's, for ``fencepost judge``."""
