"""Annotates findings in GitHub Actions, which shows them next to the code in a pull request.

An annotation is a workflow command on stdout: ``::error file=PATH,line=N,title=TITLE::MESSAGE``.
"""

import os
from collections.abc import Mapping

from fencepost.report.grouping import Group
from fencepost.report.layout import Level, describe_location
from fencepost.report.paths import installed_path, path_within
from fencepost.report.presentation import level_of
from fencepost.report.run import Run
from fencepost.text import one_line, shorten

MAX_DIFFERENCE_LENGTH = 300

_MESSAGE_ESCAPES = str.maketrans({"%": "%25", "\r": "%0D", "\n": "%0A"})
_PROPERTY_ESCAPES = _MESSAGE_ESCAPES | str.maketrans({":": "%3A", ",": "%2C"})


def annotations(run: Run, environment: Mapping[str, str] = os.environ) -> list[str]:
    """Return a command for each bug, error and warning, or nothing outside GitHub Actions."""
    if environment.get("GITHUB_ACTIONS") != "true":
        return []
    workspace = environment.get("GITHUB_WORKSPACE") or os.curdir
    commands = []
    for group in run.groups:
        level = level_of(group.status, strict=run.strict)
        if level is not Level.KNOWN:
            title = f"Fencepost: {group.finding.diagnostic.kind}" if group.finding else "Fencepost"
            commands.append(_command(level, _position(group, workspace) | {"title": title}, _message(group)))
    commands += [_command(Level.ERROR, {"title": "Fencepost"}, [error]) for error in run.errors]
    return commands


def _position(group: Group, workspace: str) -> dict[str, str]:
    """Point to the line of the finding if that is in the repository, and otherwise to the check file."""
    location = group.finding.diagnostic.location if group.finding else None
    file = path_within(location.path, workspace) if location else None
    if location and file and not installed_path(file):  # a virtual environment may be inside the workspace
        return {"file": file, "line": str(location.line)}
    check_file = path_within(group.best.path, workspace)
    return {"file": check_file} if check_file else {}


def _message(group: Group) -> list[str]:
    if not group.finding:
        return [group.best.result.message]
    diagnostic = group.finding.diagnostic
    lines = [diagnostic.message]
    if diagnostic.location:
        lines.append(f"at {describe_location(diagnostic.location)}")
    if diagnostic.difference:
        lines.append(shorten(str(diagnostic.difference), MAX_DIFFERENCE_LENGTH))
    if diagnostic.help:
        lines.append(f"help: {diagnostic.help}")
    return [*lines, f"reproduce: {group.best.rerun_command}"]


def _command(level: Level, properties: Mapping[str, str], lines: list[str]) -> str:
    encoded = ",".join(f"{name}={one_line(value).translate(_PROPERTY_ESCAPES)}" for name, value in properties.items())
    message = "\n".join(map(one_line, lines)).translate(_MESSAGE_ESCAPES)
    return f"::{level} {encoded}::{message}"
