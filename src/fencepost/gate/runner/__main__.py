"""The runner process: ``python -m fencepost.gate.runner PATH``."""

import gc
import sys

from fencepost.base.collector import without_collections

if __name__ == "__main__":
    with without_collections():
        from fencepost.gate.runner.server import serve

        gc.freeze()
    serve(sys.argv[1])
    gc.freeze()  # otherwise Python searches all explored states for garbage as it exits
