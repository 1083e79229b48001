"""Runs ``pytest --fencepost`` on the projects in ``projects/``."""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy

from fencepost.storage.postgres.server import SERVER_VARIABLE, choose_server

PROJECTS = Path(__file__).with_name("projects")
UNUSED_PLUGINS = ("-p", "no:hypothesispytest", "-p", "no:valkey")
"""Loading these would add half a second to each run. ``tox run -e install`` tests the plugin next to others."""


@dataclass(frozen=True)
class Outcome:
    directory: Path
    exit_status: int
    output: str
    report: dict[str, Any]

    def symptoms(self, *, harmful: bool = True) -> dict[str, set[str]]:
        """Return the symptoms of the findings, or of the notes, by their first endpoint."""
        found: dict[str, set[str]] = {}
        for finding in self.report["findings"]:
            if finding["harmful"] == harmful:
                found.setdefault(finding["endpoints"][0], set()).add(finding["symptom"])
        return found

    @property
    def summary(self) -> str:
        """The output without the headlines that have preceded it."""
        return self.output.partition("= fencepost =")[2]

    @property
    def examined(self) -> set[str]:
        return {name for name, endpoint in self.report["endpoints"].items() if endpoint["examined_requests"]}

    def obstacles(self, endpoint: str) -> list[str]:
        return self.report["endpoints"][endpoint]["obstacles"]


@dataclass(frozen=True)
class Project:
    """A private copy of one of the projects."""

    directory: Path

    def run(self, *arguments: str) -> Outcome:
        report = self.directory / "results" / "web.json"
        report.unlink(missing_ok=True)
        process = self.run_plain("--fencepost", f"--fencepost-results={report.parent}", *arguments)
        content = json.loads(report.read_text()) if report.exists() else {}
        return Outcome(self.directory, process.returncode, process.stdout, content)

    def run_plain(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        with self.start(*arguments) as process:
            output, _ = process.communicate()
        print(output)  # pytest shows it if the test fails
        return subprocess.CompletedProcess(process.args, process.returncode, output)

    def start(self, *arguments: str) -> subprocess.Popen[str]:
        environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
        environment[SERVER_VARIABLE] = choose_server(None).url.text  # one server for all runs
        return subprocess.Popen(  # noqa: S603 - our own command
            [sys.executable, "-m", "pytest", *UNUSED_PLUGINS, *arguments],
            cwd=self.directory,
            env=environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def keep_regression_tests(self, outcome: Outcome) -> None:
        """Copy those of a run into the tests of the project."""
        for path in {finding["regression_test"] for finding in outcome.report["findings"] if finding["harmful"]}:
            shutil.copy(self.directory / path, self.directory / f"test_{Path(path).name}")

    def run_regression_tests(self, *arguments: str) -> tuple[list[str], int]:
        """Return the messages of those whose check fails, and the number of those that pass."""
        output = self.run_plain("--tb=short", "-rp", "-k", "test_regression_", *arguments).stdout
        messages = re.findall(r"^E +note: check raised AssertionError: (.*)", output, re.MULTILINE)
        return sorted(messages), len(re.findall(r"^PASSED ", output, re.MULTILINE))

    def edit(self, edits: Sequence[tuple[str, str, str]]) -> None:
        """Each edit has a file, an old text, and what replaces its first occurrence."""
        for name, old, new in edits:
            before, found, after = (self.directory / name).read_text().partition(old)
            if not found:
                pytest.fail(f"{name} does not contain {old!r}")
            (self.directory / name).write_text(before + new + after)


@pytest.fixture
def project(tmp_path: Path):  # noqa: ANN201
    """Return a function that copies a project, by its name."""
    return lambda name: Project(shutil.copytree(PROJECTS / name, tmp_path / name))


@pytest.fixture
def listener():  # noqa: ANN201
    """A TCP server that accepts nothing by itself."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server


@pytest.fixture
def django_on_postgres(monkeypatch: pytest.MonkeyPatch) -> None:
    """Run the tests of a Django project on PostgreSQL, if its settings read the variable ``DATABASE``."""
    server = choose_server(None)
    database = f"{server.run_name}_django"  # Django creates one for each worker, and drops it
    url = sqlalchemy.make_url(server.url.text)
    address = {"HOST": url.host or url.query["host"], "PORT": url.port, "USER": url.username, "PASSWORD": url.password}
    monkeypatch.setenv("DATABASE", json.dumps({"ENGINE": "django.db.backends.postgresql", "NAME": database, **address}))
