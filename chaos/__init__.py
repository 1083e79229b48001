"""Kill real processes at every fault hook of ``worker.py`` and ``client.py``, and check the result against the model.

Run it with ``python -m chaos``. To read the code, start with ``experiments.py``.
"""
