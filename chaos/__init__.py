"""Kill real processes at every fault hook of ``worker.py`` and ``client.py``, and check the result against the model.

Run it with ``python -m chaos``. To read the code, start with ``experiments.py``.
"""

import sys
from importlib.util import find_spec
from pathlib import Path

_spec = find_spec("fencepost")
IS_FENCEPOST_INSTALLED = _spec is not None and _spec.has_location  # any directory of that name is a namespace package

if not IS_FENCEPOST_INSTALLED:  # the harness uses only its sandbox, which needs no further package
    sys.path.append(str(Path(__file__).parents[1] / "src"))
