"""The ways into Fencepost, behind one interface. Each races two calls of ``act`` in the ``app.py`` of a project.

A queue and a whole worker call ``act`` to count their jobs, in such a way that a lost update harms a job.
"""

import json
import os
import shutil
import sys
import textwrap
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from tests.cli.helpers import COMMAND, ROOT, run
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
        self.add_to_check_files(storage)

    def add_to_check_files(self, source: str) -> None:
        for path in self.directory.glob("check_*.py"):
            with path.open("a") as check_file:
                check_file.write(textwrap.dedent(source))

    def install(self) -> None:
        """Move ``app.py`` to ``src``, and have it imported from a copy among the installed packages, as tox does."""
        for name in ("src", INSTALLED):
            (self.directory / name).mkdir(parents=True)
            shutil.copy(self.directory / "app.py", self.directory / name)
        (self.directory / "app.py").unlink()

    def run(self, *command: object) -> tuple[int, str]:
        # Without `src`, this would run the Fencepost that is installed, which may be that of another checkout.
        import_path = os.pathsep.join([str(ROOT / "src"), str(self.directory / INSTALLED)])
        process = run(self.directory, *command, PYTHONPATH=import_path)
        print(process.stdout, process.stderr)  # pytest shows it if the test fails
        return process.returncode, process.stdout + process.stderr

    def reports(self) -> list[str]:
        """Return the text of each file that the run has written, including the reproducers."""
        return [path.read_text() for path in (self.directory / RESULTS).glob("*.*") if path.is_file()]

    def report(self, name: str) -> dict:
        """Return a report in JSON, or an empty dict if the run has not written it."""
        try:
            return json.loads((self.directory / RESULTS / name).read_text())
        except FileNotFoundError, ValueError:
            return {}


Way = Callable[[Project], Outcome]


def race(project: Project) -> Outcome:
    status, output = project.run(sys.executable, "-W", "ignore", "race_app.py")
    result = json.loads(output.splitlines()[-1])
    return Outcome(status, output, set(result["kinds"]), result["is_complete"])


def gate(project: Project) -> Outcome:
    return _run_gate(project, "check_app.py::interleave[act]", racing="act")


def gate_on_queue(project: Project, effort: float = 0.01) -> Outcome:
    """Check a file with ``QueueGuarantees``. The race of two puts is among the first, so a low effort reaches it."""
    return _run_gate(project, "check_queue.py::interleave[put]", f"--effort={effort}", racing="put")


def gate_on_worker(project: Project) -> Outcome:
    """Pause a whole worker after its first read of the counter, while another one calls ``act``.

    If ``act`` does not read the counter, the pause comes after the worker's own read.
    """
    return _run_gate(project, "check_worker.py::held_up[SELECT n FROM counter #1]", racing="worker")


def _run_gate(project: Project, *arguments: str, racing: str) -> Outcome:
    """Run one check. The outcome is complete if the race between two calls of the function ``racing`` is."""
    status, output = project.run(*COMMAND, "gate", *arguments, "--seed=1", "--results", RESULTS)
    report = project.report("verdict.json")
    races = [each for row in report.get("techniques", ()) for each in row["races"]]
    equal_calls = [each for each in races if each["actors"] == [[racing], [racing]]]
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
