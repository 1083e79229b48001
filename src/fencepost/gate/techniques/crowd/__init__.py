"""The technique ``crowd``: several real processes make calls at the same time.

``rounds`` draws the calls, and ``technique`` directs the processes that make them.
"""
