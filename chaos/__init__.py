"""Kill real processes at every fault hook of ``worker.py`` and ``client.py``, and check the result against the model.

Run it with ``python -m chaos``. To read it, begin with ``experiments.py``.
"""
