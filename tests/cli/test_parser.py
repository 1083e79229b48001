"""Arguments that a command does not take, or does not use."""

from argparse import Namespace

import pytest

from fencepost.cli.parser import COMMANDS, parse_command_line
from tests.cli.helpers import fencepost

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("option", ["--seed", "--sed", "--efort"])
def test_an_option_of_another_command_is_not_suggested(tmp_path, option):
    process = fencepost(tmp_path, "bench", "inbox.py", option, 1)
    assert process.returncode == 2
    assert process.stderr.endswith(f" {option}\n")
    assert "did you mean" not in process.stderr


def test_a_surplus_argument_is_rejected(tmp_path):
    process = fencepost(tmp_path, "explore", "one.py", "two.py")
    assert (process.returncode, process.stderr) == (2, "error: unexpected argument 'two.py'\n")


REQUIRED_ARGUMENTS = {"try": ["a"], "explore": ["a"], "chaos": ["a"], "bench": ["a"], "judge": ["a"]}


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command.name)
def test_each_flag_reaches_the_options_of_its_command(command, tmp_path, monkeypatch):
    read = set()

    class Watched(Namespace):
        def __getattribute__(self, name):
            read.add(name)
            return super().__getattribute__(name)

    monkeypatch.chdir(tmp_path)
    _, arguments, config = parse_command_line([command.name, *REQUIRED_ARGUMENTS.get(command.name, ())])
    command.make_options(Watched(**vars(arguments)), config)
    assert vars(arguments).keys() - read - {"results", "unrecognized"} == set()  # every command gets these
