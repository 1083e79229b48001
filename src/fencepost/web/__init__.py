"""``pytest --fencepost``: finds races and crash bugs in the requests that the tests of a web application make.

``docs/architecture.md`` describes the processes that take part.
"""
