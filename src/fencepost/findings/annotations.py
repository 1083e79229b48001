"""Annotates findings in GitHub Actions, which shows them next to the code in a pull request.

An annotation is a workflow command on stdout: ``::error file=PATH,line=N,title=TITLE::MESSAGE``.
"""

import os
from collections.abc import Mapping
from pathlib import Path

from fencepost.base.text import one_line, shorten
from fencepost.findings.diagnostics import Diagnostic, Location
from fencepost.findings.layout import Level, describe_location
from fencepost.findings.paths import installed_path, path_within

MAX_DIFFERENCE_LENGTH = 300

_MESSAGE_ESCAPES = str.maketrans({"%": "%25", "\r": "%0D", "\n": "%0A"})
_PROPERTY_ESCAPES = _MESSAGE_ESCAPES | str.maketrans({":": "%3A", ",": "%2C"})


def workspace_of(environment: Mapping[str, str]) -> str | None:
    """Return the directory that holds the checkouts of the job, or None outside GitHub Actions."""
    if environment.get("GITHUB_ACTIONS") != "true":
        return None
    return environment.get("GITHUB_WORKSPACE") or os.curdir


def repository_path(path: str | Path, workspace: str) -> str | None:
    """Return the path by which GitHub knows a file, or None if the file is outside the workspace.

    That is relative to the top level of the file's Git tree, since ``actions/checkout`` can put that anywhere in the
    workspace. Without Git, it is relative to the workspace.
    """
    within = path_within(path, workspace)
    if within is None:
        return None
    file = Path(within)
    trees = [parent for parent in file.parents if os.path.exists(Path(workspace, parent, ".git"))]
    for tree in trees:
        # In a submodule, `.git` is a file. A path relative to that could name another file of the main repository.
        if Path(workspace, tree, ".git").is_dir() or tree == trees[-1]:
            return str(file.relative_to(tree))
    return within


def position_of(location: Location | None, fallback: Path, workspace: str) -> dict[str, str]:
    """Point to the location if that is in the repository, and otherwise to the other file."""
    file = repository_path(location.path, workspace) if location else None
    if location and file and not installed_path(file):  # a virtual environment may be inside the workspace
        return {"file": file, "line": str(location.line)}
    file = repository_path(fallback, workspace)
    return {"file": file} if file else {}


def diagnostic_message(diagnostic: Diagnostic, rerun_command: str) -> list[str]:
    lines = [diagnostic.message]
    if diagnostic.location:
        lines.append(f"at {describe_location(diagnostic.location)}")
    if diagnostic.difference:
        lines.append(shorten(str(diagnostic.difference), MAX_DIFFERENCE_LENGTH))
    if diagnostic.help:
        lines.append(f"help: {diagnostic.help}")
    return [*lines, f"reproduce: {rerun_command}"]


def command(level: Level, properties: Mapping[str, str], lines: list[str]) -> str:
    encoded = ",".join(f"{name}={one_line(value).translate(_PROPERTY_ESCAPES)}" for name, value in properties.items())
    message = "\n".join(map(one_line, lines)).translate(_MESSAGE_ESCAPES)
    return f"::{level} {encoded}::{message}"
