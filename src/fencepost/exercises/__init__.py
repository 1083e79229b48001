"""How the shipped ``worker.py`` and ``client.py``, and every solution of the same exercise, are called."""
