"""The adapter for the functions and views that a test calls itself, without a client or a queue.

``rewriting.py`` sees the calls of a test, and ``named.py`` those of the functions that the user has named. Either way,
the call becomes a unit of ``functions.py``, ``django_views.py`` or ``routes.py``, which all replay an ``Invocation``.

``drivers.py`` sees another direct call: that of a database driver, without the ORM.
"""
