"""Races two different requests, which may come from different tests.

Each request that is examined leaves its footprint (``survey``) in the pool of the service, which ranks the pairs
that conflict. For each one that it chooses, ``staging`` looks for rows on which both work and get in each other's way.
If their tests have rows of their own, ``alignment`` lets the rows of one test stand for those of the other.
"""
