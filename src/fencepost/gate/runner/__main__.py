"""The runner process: ``python -m fencepost.gate.runner PATH``."""

import gc
import sys

from fencepost.gate.runner.server import serve

if __name__ == "__main__":
    serve(sys.argv[1])
    gc.freeze()  # otherwise Python searches all explored states for garbage as it exits
