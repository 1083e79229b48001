"""Writes a regression test for a finding, and provides the fixture ``fencepost_replay`` that such a test uses.

A regression test does not repeat the set-up of the test that made the request, its *original*. It lets the original run
first, and races the checkpoints of its requests. So logins are fresh, mocks are in place, and the sandbox applies.
"""
