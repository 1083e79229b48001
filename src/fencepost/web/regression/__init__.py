"""The fixture ``fencepost_replay``, which the generated regression tests use.

A regression test does not repeat the set-up of the test that made the request, its *original*. It lets the original run
first, and races the checkpoints of its requests. So logins are fresh, mocks are in place, and the sandbox applies.

Runs in the test process. There is no service then, and the fixture takes the place of an examiner.
"""
