"""Where the recorded output is, and whether this run records it anew."""

import os
from pathlib import Path

HERE = Path(__file__).parent
RECORD = os.environ.get("FENCEPOST_RECORD_GOLDEN") == "1"
