"""The ways into Fencepost, behind one interface. Each races two calls of ``act`` in the ``app.py`` of a project."""

import json
import shutil
import sys
import textwrap
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from tests.cli.helpers import COMMAND, run
from tests.web.conftest import PROJECTS, UNUSED_PLUGINS

RESULTS = "results"
INSTALLED = "venv/site-packages"

_APP = """\
import click

{definitions}

def act(engine):
    with engine.connect() as connection:
        sql = connection.exec_driver_sql
{body}

@click.command()
@click.pass_obj
def command(engine):
    act(engine)
"""


@dataclass(frozen=True)
class Outcome:
    exit_status: int
    output: str
    kinds: set[str]
    is_complete: bool
    """Whether Fencepost claims to have explored every schedule."""


@dataclass(frozen=True)
class Project:
    directory: Path

    def write(self, body: str, definitions: str = "", *, is_postgres: bool = False) -> None:
        """Write ``app.py``. The body of ``act`` executes statements with ``sql``."""
        shutil.copytree(PROJECTS / "ways_in", self.directory, dirs_exist_ok=True)
        storage = 'STORAGE = "postgresql"\n' if is_postgres else ""
        body = textwrap.indent(textwrap.dedent(body), " " * 8)
        (self.directory / "app.py").write_text(
            _APP.format(definitions=storage + textwrap.dedent(definitions), body=body)
        )
        with (self.directory / "check_app.py").open("a") as check_file:
            check_file.write(storage)

    def install(self) -> None:
        """Move ``app.py`` to ``src``, and have it imported from a copy among the installed packages, as tox does."""
        for name in ("src", INSTALLED):
            (self.directory / name).mkdir(parents=True)
            shutil.copy(self.directory / "app.py", self.directory / name)
        (self.directory / "app.py").unlink()

    def run(self, *command: object) -> tuple[int, str]:
        process = run(self.directory, *command, PYTHONPATH=str(self.directory / INSTALLED))
        print(process.stdout, process.stderr)  # pytest shows it if the test fails
        return process.returncode, process.stdout + process.stderr

    def report(self, name: str) -> dict:
        """Return a report in JSON, or an empty dict if the run has not written it."""
        try:
            return json.loads((self.directory / RESULTS / name).read_text())
        except (FileNotFoundError, ValueError):
            return {}


Way = Callable[[Project], Outcome]


def race(project: Project) -> Outcome:
    status, output = project.run(sys.executable, "-W", "ignore", "race_app.py")
    result = json.loads(output.splitlines()[-1])
    return Outcome(status, output, set(result["kinds"]), result["is_complete"])


def gate(project: Project) -> Outcome:
    status, output = project.run(*COMMAND, "gate", "check_app.py::interleave[act]", "--seed=1", "--results", RESULTS)
    report = project.report("verdict.json")
    races = [each for row in report.get("techniques", ()) for each in row["races"]]
    equal_calls = [each for each in races if each["actors"] == [["act"], ["act"]]]
    is_complete = any(each["complete"] for each in equal_calls)
    return Outcome(status, output, {failure["kind"] for failure in report.get("failures", ())}, is_complete)


def plugin_on_view(project: Project) -> Outcome:
    return plugin(project, "test_view")


def plugin_on_command(project: Project) -> Outcome:
    return plugin(project, "test_command")


def plugin(project: Project, test: str) -> Outcome:
    options = ["--fencepost", f"--fencepost-results={RESULTS}", "--fencepost-strict"]
    status, output = project.run(sys.executable, "-m", "pytest", *UNUSED_PLUGINS, *options, "-k", test)
    report = project.report("web.json")
    explorations = [each for endpoint in report.get("endpoints", {}).values() for each in endpoint["explorations"]]
    is_complete = any(each["complete"] for each in explorations if each["scenario"] == "double_submit")
    return Outcome(status, output, {finding["kind"] for finding in report.get("findings", ())}, is_complete)
