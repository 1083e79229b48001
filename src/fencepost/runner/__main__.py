"""The runner process: ``python -m fencepost.runner PATH``."""

import gc
import sys

from fencepost.runner.server import serve

if __name__ == "__main__":
    serve(sys.argv[1])
    gc.freeze()  # otherwise Python searches all explored states for garbage as it exits
