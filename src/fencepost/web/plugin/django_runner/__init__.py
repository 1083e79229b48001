"""Connects Django's test runner to the hooks of the pytest plugin. ``fencepost.django.Runner`` is the entry point.

The project's ``run_tests`` takes the place of the loop of a pytest session that has collected nothing. As a suite
reaches a test, the test becomes a pytest item, so the plugin sees its usual life cycle. The invariants are:

- Only the project's runner selects, orders and starts the tests of the application, with its own suite and result. So
  none runs without its isolation or its test databases. That includes the originals of regression tests.
- The project's pytest setup does not apply to those tests: no plugin, hook, fixture or ``addopts``. It contributes only
  the ``fencepost_*`` settings and the invariants.
- A test has the node id that pytest would give it, so accepted findings and regression tests work with both commands.
"""
