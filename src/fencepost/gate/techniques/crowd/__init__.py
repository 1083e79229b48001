"""The technique ``crowd``: several real processes make calls at the same time.

``rounds`` draws the calls, and ``process`` is the code that each process runs.
"""
