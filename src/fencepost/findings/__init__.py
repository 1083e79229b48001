"""What Fencepost says about a bug, however it was found: the catalog of bugs, diagnostics, and their layout."""
