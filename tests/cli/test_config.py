"""Reading pyproject.toml, however it was saved."""

import errno
import os
from argparse import ArgumentParser
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.cli.config import load_config

ARGUMENTS = {"--seed": ArgumentParser().add_argument("--seed", type=int)}


@pytest.fixture
def pyproject(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return tmp_path / "pyproject.toml"


def test_the_file_may_have_a_bom_and_the_line_ends_of_windows(pyproject):
    pyproject.write_text("[tool.fencepost]\nseed = 7\n", encoding="utf-8-sig", newline="\r\n")
    assert load_config(ARGUMENTS).defaults["seed"] == "7"


def test_an_unreadable_file_is_named(pyproject, monkeypatch):
    def refuse(*_, **__):
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES))

    pyproject.touch()
    monkeypatch.setattr(Path, "read_text", refuse)  # root may read a file of any mode
    with pytest.raises(ConfigError, match=r"cannot read .*pyproject\.toml: Permission denied"):
        load_config(ARGUMENTS)


@pytest.mark.parametrize("text", ["tool = 1", "tool = 'fencepost'", "tool = ['fencepost']", "[[tool]]"])
def test_tool_must_be_a_table(pyproject, text):
    pyproject.write_text(text)
    with pytest.raises(ConfigError, match=r"pyproject\.toml: tool must be a table"):
        load_config(ARGUMENTS)
