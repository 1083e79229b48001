"""Runs replays on a copy of the database, in a given schedule, and observes what they change.

Runs in an examiner. Its actors are threads, each of which relays the steps of one replay to the scheduler.
"""
