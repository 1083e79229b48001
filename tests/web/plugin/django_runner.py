"""Runs ``manage.py test`` on one of the projects."""

import json
import os
import shlex
import subprocess
import sys

from fencepost.storage.postgres.server import SERVER_VARIABLE, choose_server
from tests.web.conftest import Outcome, Project

RUNNER = "--testrunner fencepost.django.Runner"


def manage(project: Project, arguments: str, **variables: str) -> Outcome:
    report = project.directory / "fencepost-results" / "web.json"
    report.unlink(missing_ok=True)
    process = subprocess.run(  # noqa: S603 - our own command
        [sys.executable, "manage.py", "test", *shlex.split(arguments)],
        cwd=project.directory,
        env={**os.environ, SERVER_VARIABLE: choose_server(None).url.text, **variables},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    print(process.stdout)  # pytest shows it if the test fails
    assert not (project.directory / "production.db").exists()
    content = json.loads(report.read_text()) if report.exists() else {}
    return Outcome(project.directory, process.returncode, process.stdout, content)
