"""The techniques: each injects one kind of fault."""
