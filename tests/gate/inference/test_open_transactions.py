"""A transaction that a call leaves open is a finding, even if the handle has no ``close``."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Runner
from tests.check_files import write_check_file
from tests.corpus import source_of
from tests.gate.techniques.support import replace_once

pytestmark = pytest.mark.slow


def test_a_connection_that_outlives_its_handle_is_not_blamed_on_randomness(tmp_path):
    kept = replace_once(
        source_of("calls/bakery_open_transaction"),
        "    return types.",
        "    vars(types).setdefault('kept', []).append(con)\n    return types.",
    )
    with pytest.raises(ConfigError, match=r"^sweep\(\) leaves its transaction open .* or let close\(handle\)"):
        Runner(write_check_file(tmp_path, kept))
