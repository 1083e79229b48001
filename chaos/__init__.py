"""Kill real processes at every fault hook of ``worker.py`` and ``client.py``, and check the result against the model.

Run it with ``python -m chaos``. To read the code, start with ``experiments.py``.
"""

import sys
from importlib.util import find_spec
from pathlib import Path

IS_FENCEPOST_INSTALLED = find_spec("fencepost") is not None

if not IS_FENCEPOST_INSTALLED:  # the harness uses only its sandbox, which needs no further package
    sys.path.append(str(Path(__file__).parents[1] / "src"))
