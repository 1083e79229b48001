"""Models, and the linearizability checker. Nothing here does I/O."""

import fencepost.model.base  # noqa: F401 - TRANSITIONAL: its aliases are an import cycle that must be entered there
