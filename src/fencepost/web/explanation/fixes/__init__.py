"""Proposes the usual remedies for an error, as edits of the source.

``trials.py`` tries a lock on its own race, for the advice. ``service/fixes.py`` tries any remedy on all requests.

A proposal is a guess, and a wrong one costs only a retest. But a retest sees only what the tests run, so a proposal
must not break other callers: a lock goes only into the function with its transaction, and no helper loses its commit.

Nothing is proposed for a parent row that the function never loads, an ``async`` Django function, or a view that
inherits all of its methods. No transaction goes around a loop that sends mails, enqueues tasks or calls services.
"""
