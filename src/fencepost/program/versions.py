"""Run code in another Python process, which has another version of the library under test."""

import os
import sys
import textwrap
from collections.abc import Callable
from pathlib import Path

INTERPRETER_LOOP = """import sys
for quoted_source in sys.stdin:
    exec(eval(quoted_source))
    sys.stdout.write('done\\n')
    sys.stdout.flush()"""
"""What the other process runs. Each line of its input is the ``repr`` of a piece of source code."""


def package_environment(directory: str) -> dict[str, str]:
    """Return the environment variables that make Python import from this directory or virtual environment.

    An empty string stands for the installed packages.
    """
    if not directory:
        return {}
    site_packages = next(Path(directory).glob("lib/python*/site-packages"), Path(directory))
    # The packages of the directory take precedence, but the modules of the user's project must still be found.
    search_path = [str(site_packages.resolve()), os.environ.get("PYTHONPATH")]
    return {"PYTHONPATH": os.pathsep.join(filter(None, search_path))}


def python(folder: str) -> Callable[[str], None]:
    """Start another Python with the packages in this directory, or with the installed ones if it is empty.

    Return a function that runs source code in that process and prints its output.
    """
    import subprocess  # noqa: PLC0415 - slow to import, and few reproducers need it

    process = subprocess.Popen(  # noqa: S603 - this interpreter, with a constant program
        [sys.executable, "-c", INTERPRETER_LOOP],
        env=os.environ | package_environment(folder),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        bufsize=1,  # line buffered
    )

    def run_source(source: str) -> None:
        print(repr(textwrap.dedent(source)), file=process.stdin)
        for line in process.stdout or ():
            if line == "done\n":
                break
            print(line, end="")

    return run_source
