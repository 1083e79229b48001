"""The runner process: ``python -m fencepost.gate.runner PATH``."""

import gc
import sys

from fencepost.base.imports import import_without_collections

if __name__ == "__main__":
    server = import_without_collections("fencepost.gate.runner.server")
    gc.freeze()
    server.serve(sys.argv[1])
    gc.freeze()  # otherwise Python searches all explored states for garbage as it exits
