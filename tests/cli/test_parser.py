"""Arguments that a command does not take."""

import pytest

from tests.cli.helpers import fencepost

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("option", ["--seed", "--sed", "--efort"])
def test_an_option_of_another_command_is_not_suggested(tmp_path, option):
    process = fencepost(tmp_path, "bench", "inbox.py", option, 1)
    assert process.returncode == 2
    assert process.stderr.endswith(f" {option}\n")
    assert "did you mean" not in process.stderr


def test_a_surplus_argument_is_rejected(tmp_path):
    process = fencepost(tmp_path, "explore", "one.py", "two.py")
    assert (process.returncode, process.stderr) == (2, "error: unexpected argument 'two.py'\n")
