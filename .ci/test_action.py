"""Runs the scripts of ``action.yml`` as a GitHub runner would. ``tox run -e install`` provides what they install."""

import hashlib
import os
import re
import subprocess
import sys
import sysconfig
import zipfile
from pathlib import Path

import pytest
import yaml

ROOT = Path(__file__).parents[1]
ACTION = yaml.safe_load((ROOT / "action.yml").read_text())
STEPS = {step["id"]: step for step in ACTION["runs"]["steps"] if "id" in step}
EXPRESSION = re.compile(r"\$\{\{ (.*?) \}\}")
BASH = ["bash", "--noprofile", "--norc", "-eo", "pipefail", "-c"]  # what `shell: bash` stands for
OFFLINE = {
    "PYTHONPATH": sysconfig.get_path("purelib"),  # for the dependencies and the build backend
    "PIP_IGNORE_INSTALLED": "1",
    "PIP_NO_BUILD_ISOLATION": "0",  # pip reads this as the value of `build_isolation`
    "PIP_NO_COMPILE": "0",  # likewise
    "PIP_NO_DEPS": "1",
    "PIP_NO_INDEX": "1",
}


class Job:
    """One use of the action, in a workspace whose path has a space."""

    def __init__(self, directory, **inputs):
        self.workspace = directory / "my project"
        self.workspace.mkdir()
        self.summary = directory / "summary.md"
        self._directory = directory
        self._context = {"github.action_path": str(ROOT), "steps.python.outputs.python-path": sys.executable}
        for name, declaration in ACTION["inputs"].items():
            self._context[f"inputs.{name}"] = inputs.get(name, declaration.get("default"))

    def evaluate(self, text):
        return EXPRESSION.sub(lambda expression: self._context.get(expression[1], ""), text)

    def run(self, step):
        outputs = self._directory / f"{step}.outputs"
        outputs.touch()
        environment = {
            **os.environ,
            **OFFLINE,
            **{name: self.evaluate(value) for name, value in STEPS[step]["env"].items()},
            "GITHUB_ACTIONS": "true",
            "GITHUB_OUTPUT": str(outputs),
            "GITHUB_STEP_SUMMARY": str(self.summary),
            "GITHUB_WORKSPACE": str(self.workspace),
            "RUNNER_TEMP": str(self._directory),
        }
        process = subprocess.run(  # noqa: S603 - our own script
            [*BASH, STEPS[step]["run"]],
            cwd=self.workspace,
            env=environment,
            capture_output=True,
            text=True,
            check=False,
        )
        for line in outputs.read_text().splitlines():
            name, _, value = line.partition("=")
            self._context[f"steps.{step}.outputs.{name}"] = value
        return process


def test_quoted_inputs_reach_the_gate_and_its_findings_reach_the_job(tmp_path):
    directory = "my $(touch evaluated) checks"
    arguments = '-k "interleave and take" \\\n  --effort 0.2\n-n 1 --seed 1\n'
    job = Job(tmp_path, files=f'"{directory}/check_inbox.py"', arguments=arguments)
    (job.workspace / directory).mkdir()
    inbox = (ROOT / "examples" / "inbox.py").read_text()
    (job.workspace / directory / "check_inbox.py").write_text(inbox.replace("return row is not None", "return True"))

    gate = job.run("gate")
    assert gate.returncode == 1, gate.stdout + gate.stderr
    assert f"::error file={directory}/check_inbox.py," in gate.stdout
    assert not (job.workspace / "evaluated").exists()

    assert job.run("summary").returncode == 0
    assert job.evaluate(ACTION["outputs"]["verdict"]["value"]) == "invalid"
    assert "take()" in job.summary.read_text()
    upload = ACTION["runs"]["steps"][-1]
    assert Path(job.evaluate(upload["with"]["path"]), "report.html").is_file()
    assert upload["with"]["include-hidden-files"]  # such as a temporary file after a power loss


def test_requirements_may_have_hashes(tmp_path):
    job = Job(tmp_path, files="", requirements="-r requirements.txt fencepost[redis]", arguments="--help")
    wheel = tmp_path / "tiny-1-py3-none-any.whl"
    with zipfile.ZipFile(wheel, "w") as archive:
        archive.writestr("tiny-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: tiny\nVersion: 1\n")
        archive.writestr("tiny-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        archive.writestr("tiny-1.dist-info/RECORD", "")
    digest = hashlib.sha256(wheel.read_bytes()).hexdigest()
    (job.workspace / "requirements.txt").write_text(f"{wheel} --hash=sha256:{digest}\n")
    gate = job.run("gate")
    assert gate.returncode == 0, gate.stdout + gate.stderr
    assert list(tmp_path.glob("fencepost-*/venv/lib/*/site-packages/tiny-1.dist-info"))


@pytest.mark.parametrize("name", ["files", "requirements", "arguments"])
def test_an_unbalanced_quote_is_an_error_that_names_the_input(name, tmp_path):
    job = Job(tmp_path, **{"files": "check.py", name: '-k "kill or'})
    gate = job.run("gate")
    message = f"cannot split the input `{name}` into words: no closing quotation; quote it as in a shell"
    assert (gate.returncode, gate.stdout, gate.stderr) == (2, f"::error::{message}\n", "")


def test_no_script_contains_an_expression():
    """The runner would paste its value into the script, and the shell would evaluate that."""
    assert [step for step in ACTION["runs"]["steps"] if "${{" in step.get("run", "")] == []


def test_the_workflow_is_yaml_and_runs_the_commands_of_the_readme():
    workflow = yaml.safe_load((ROOT / ".github/workflows/ci.yml").read_text())
    commands = re.findall(r"^python3 -m venv .venv && .*", (ROOT / "README.md").read_text(), re.MULTILINE)
    assert len(commands) == 2
    assert set(commands) <= {step.get("run") for step in workflow["jobs"]["test"]["steps"]}
