"""Which file operations are points, and that files behave as usual under the patch."""

import gc
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from fencepost.drivers.files.patch import intercept_files
from fencepost.gate.reproducer.standalone import standalone

REPRODUCER = """\
from pathlib import Path

from fencepost.program.file_patch import file_operations
from fencepost.program.turns import END, begin_call, in_turns


def write():
    begin_call()
    Path("data").write_text("new")


def read():
    begin_call()
    print(repr(Path("data").read_text()))


def main():
    Path("data").write_text("old")
    in_turns((write, "write 1"), (read, END), watch=[file_operations], timeout_s=60)


if __name__ == "__main__":
    main()
"""


@pytest.fixture
def verbs(tmp_path, monkeypatch):
    """The verbs of the operations in the working directory so far."""
    monkeypatch.chdir(tmp_path)
    Path("data").write_text("one\ntwo\n")
    verbs = []

    def hook(call):
        verbs.append(call.verb.value)
        return call.run()

    with intercept_files(hook, [str(tmp_path)]):
        yield verbs


def test_a_buffered_file_counts_only_when_it_is_flushed(verbs):
    with open("data", "w") as file:
        file.write("a")
        file.write("b")
        assert verbs == ["open"]
    assert verbs == ["open", "write", "close"]


@pytest.mark.parametrize("function", [os.link, os.rename, os.symlink])
def test_a_function_that_was_stored_before_the_patch_counts(verbs, function):
    function("data", "lock")
    assert len(verbs) == 1


def test_code_and_the_directory_itself_do_not_count(verbs):
    Path("module.py").write_text("")
    Path(os.devnull).read_bytes()
    os.path.realpath(os.getcwd())
    assert verbs == []


def test_a_file_that_the_garbage_collector_closes_does_not_count(verbs):
    cycle = [open("data", "w")]  # noqa: SIM115 - forgotten on purpose
    cycle.append(cycle)
    with pytest.warns(ResourceWarning):  # noqa: PT031
        del cycle
        gc.collect()
    assert verbs == ["open"]


@pytest.mark.parametrize(
    "arguments",
    [("r",), ("rb",), ("rb", 0), ("r+", 1), ("ab+", 16), ("w", -1, "utf-16"), ("x",), ("r", 0), ("rbt",), ("rw",)],
    ids=str,
)
@pytest.mark.usefixtures("verbs")
def test_open_has_the_same_result_as_without_the_patch(arguments):
    def describe(function):
        try:
            with function(Path("data"), *arguments) as file:
                layer = next(base for base in type(file).__mro__ if base.__module__ == "_io")
                return layer, file.name, file.mode, getattr(file, "line_buffering", None), file.tell()
        except (OSError, ValueError) as error:
            return type(error)

    assert describe(open) == describe(open.__wrapped__.__wrapped__)


def test_shutil_keeps_working(verbs):
    os.makedirs("tree/branch")
    shutil.copy2("data", "tree/branch")
    os.symlink("branch", "tree/link")
    shutil.copytree("tree", "copy", symlinks=True)
    shutil.rmtree("tree")
    assert sorted(os.listdir()) == ["copy", "data"]
    assert Path("copy/link/data").read_text() == "one\ntwo\n"
    assert "delete" in verbs


@pytest.mark.slow
def test_a_standalone_reproducer_pauses_before_a_write(tmp_path):
    program = "\n".join(standalone(REPRODUCER.splitlines()))
    assert "import fencepost" not in program
    assert "from fencepost" not in program
    command = [sys.executable, "-c", program]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)  # noqa: S603
    assert (result.stdout, result.stderr) == ("''\n", "")
