"""The entry point of ``fencepost`` and of ``python -m fencepost``."""

import sys

from fencepost.cli.main import main

if __name__ == "__main__":
    sys.exit(main())
