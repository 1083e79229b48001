"""``expected/patches.txt`` lists what Fencepost patches in which library."""

import subprocess
import sys

import pytest

from tests.golden.support import HERE, RECORD


@pytest.mark.slow
def test_the_list_of_patches_is_current(tmp_path):
    actual = subprocess.check_output([sys.executable, HERE / "list_patches.py", tmp_path], text=True)  # noqa: S603 - our own program
    file = HERE / "expected" / "patches.txt"
    if RECORD:
        file.write_text(actual)
    assert actual == file.read_text()
