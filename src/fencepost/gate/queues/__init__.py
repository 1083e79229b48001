"""Checks a lease queue for the guarantees of ``fencepost.model.queue_guarantees``.

While a file loads, ``measurement`` finds out the habits of its queue, and ``stories`` makes sequential calls. Together,
they give the ``survey``. The other checks start in the ``situations``, and waive what the stories have broken.
"""
