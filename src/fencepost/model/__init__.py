"""Models, and the linearizability checker. Nothing here does I/O."""
