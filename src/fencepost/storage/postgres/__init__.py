"""PostgreSQL. Its statements pass through the proxy in ``fencepost.program``, which reproducers need as well.

What ``fencepost.race`` uses must work with any driver, since installing one can change which driver the code under test
picks. Only ``storage`` and what serves it may need psycopg, which is optional and slow to import.
"""
