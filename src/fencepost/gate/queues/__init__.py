"""Checks a lease queue for the guarantees of ``fencepost.model.queues``.

While a file loads, ``measurement`` finds out the habits of its queue by ``experiments``, and the ``search`` makes
sequential calls, whose ``moves`` lead through the ``stages`` of two jobs. Together, they give a ``survey``, one for
each offered value. The check ``guarantees`` reports what the search has broken, after ``shrinking`` it and finding its
``causes``. The ``races`` and ``kills`` start in ``situations`` that the search has reached, and excuse what it has
broken.
"""
