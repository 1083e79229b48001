"""A race that probably does no harm is a warning. The corpus has such races, and similar ones that do harm."""

import pytest

from tests.check_files import write_check_file
from tests.cli.helpers import fencepost
from tests.corpus import source_of
from tests.gate.techniques.support import replace_once

pytestmark = pytest.mark.slow


def test_an_entry_that_accepts_the_race_as_an_error_still_applies(tmp_path):
    harmless = source_of("calls/sweeper_steps_aside")
    harmful = replace_once(harmless, "return swept", "return bool(swept)")
    selection = f"{write_check_file(tmp_path, harmful)}::interleave[sweep]"
    options = ("--effort=0.1", "--seed=1", "--strict")
    assert fencepost(tmp_path, "gate", selection, "--accept", *options).returncode == 0

    write_check_file(tmp_path, harmless)
    process = fencepost(tmp_path, "gate", selection, *options)
    assert process.returncode == 0, process.stdout
    assert "1 known failure" in process.stdout
