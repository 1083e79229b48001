"""``pytest --fencepost``: finds races and crash bugs in the requests that the tests of a web application make.

The packages are layers. "The path of one request" in ``docs/architecture.md`` goes through them in order.
"""
