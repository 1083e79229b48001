"""A power loss may keep a later rename and lose an earlier one. That is a bug only if the calls are dependent."""

import pytest

from fencepost.findings.kinds import Kind
from tests.check_files import write_check_file
from tests.gate.techniques.support import assert_technique_passes, first_failure

pytestmark = pytest.mark.slow

FILES = """
import os, pathlib

def open(path): return pathlib.Path(path).parent

def _write(file, text):
    with file.with_suffix(".tmp").open("w") as temporary:
        temporary.write(text)
        temporary.flush()
        os.fsync(temporary.fileno())
    file.with_suffix(".tmp").replace(file)

def read(directory, name=("x", "y")):
    return (directory / name).read_text() if (directory / name).exists() else None
"""
INDEPENDENT = """
def write(directory, name=("x", "y"), text=("1", "2")): _write(directory / name, text)
"""
DEPENDENT = """
def write(directory, text=("1", "2")): _write(directory / "x", text)
def copy(directory):
    if text := read(directory, "x"):
        _write(directory / "y", text)
"""


def test_files_that_are_written_independently_may_be_lost_independently(tmp_path):
    assert_technique_passes(write_check_file(tmp_path, FILES + INDEPENDENT), "power_cut", effort=0.3)


def test_a_copy_must_not_survive_without_its_original(tmp_path):
    result = first_failure(write_check_file(tmp_path, FILES + DEPENDENT), "power_cut")
    assert result.finding.diagnostic.kind is Kind.PARTIAL_WRITE
    assert result.message.startswith("copy() ")
