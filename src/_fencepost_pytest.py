"""The pytest plugin that provides the fixture ``fencepost_postgres``.

pytest loads it in every project that has Fencepost installed. So it has no hooks or options, and it is outside of the
package, which is imported only when a test uses the fixture.
"""

from collections.abc import Iterator

import pytest


@pytest.fixture
def fencepost_postgres() -> Iterator[str]:
    """The URL of a new, empty PostgreSQL database, on which ``fencepost.race`` works."""
    from fencepost.races.postgres import postgres  # noqa: PLC0415 - see above

    with postgres() as url:
        yield url
