"""The main step of ``action.yml``: installs Fencepost into a new environment, and runs the gate.

It runs before anything is installed, so it uses only the standard library.
"""

import os
import shlex
import subprocess
import sys
import tempfile
import venv
from pathlib import Path
from typing import NoReturn

PROJECT = Path(__file__).parents[1]
USAGE_ERROR = 2  # the exit status of the gate for the same kind of mistake


def fail(message: str) -> NoReturn:
    print(f"::error::{message}")
    sys.exit(USAGE_ERROR)


def words_of(name: str) -> list[str]:
    """Split an input as a shell splits a command line, but expand and evaluate nothing."""
    text = os.environ[f"INPUT_{name.upper()}"].replace("\\\n", "")  # shlex does not join continued lines
    try:
        return shlex.split(text)
    except ValueError as error:
        fail(f"cannot split the input `{name}` into words: {str(error).lower()}; quote it as in a shell")


def install(environment: Path, requirements: list[str]) -> None:
    """Use two commands: if one requirement has a hash, pip wants one for all, and a directory cannot have any."""
    venv.create(environment, symlinks=True, with_pip=True)
    pip = [environment / "bin" / "python", "-m", "pip", "install", "--quiet"]
    extras = [word for word in requirements if word.startswith("fencepost[")]
    others = [word for word in requirements if word not in extras]
    if subprocess.call([*pip, PROJECT, *extras]) != 0:  # noqa: S603 - our own project
        fail("cannot install Fencepost; see the output of pip in the log")
    if others and subprocess.call([*pip, *others]) != 0:  # noqa: S603 - the author of the workflow chooses them
        fail("cannot install the input `requirements`; see the output of pip in the log")


def main() -> None:
    if os.name != "posix":
        fail("Fencepost does not run on Windows; use a Linux runner")
    files = words_of("files")
    requirements = words_of("requirements")
    arguments = words_of("arguments")

    directory = Path(tempfile.mkdtemp(prefix="fencepost-", dir=os.environ["RUNNER_TEMP"]))
    install(directory / "venv", requirements)
    results = directory / "report"
    with open(os.environ["GITHUB_OUTPUT"], "a", encoding="utf-8") as outputs:
        outputs.write(f"results={results}\n")

    # The gate replaces this process, so it gets the signal if the job is canceled, and can clean up.
    gate = directory / "venv" / "bin" / "fencepost"
    os.execv(gate, [gate, "gate", *files, "--results", results, *arguments])  # noqa: S606 - we have just installed it


if __name__ == "__main__":
    main()
