"""The mechanisms with which Fencepost replaces parts of other code. The patches themselves are elsewhere."""
