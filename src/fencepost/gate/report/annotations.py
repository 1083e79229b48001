"""Annotates the findings and errors of a run in GitHub Actions."""

import os
from collections.abc import Mapping

from fencepost.findings.annotations import command, diagnostic_message, position_of, workspace_of
from fencepost.findings.layout import Level
from fencepost.gate.report.grouping import Group
from fencepost.gate.report.presentation import level_of
from fencepost.gate.report.run import Run


def annotations(run: Run, environment: Mapping[str, str] = os.environ) -> list[str]:
    """Return a command for each bug, error and warning, or nothing outside GitHub Actions."""
    workspace = workspace_of(environment)
    if workspace is None:
        return []
    commands = []
    for group in run.groups:
        level = level_of(group.status, strict=run.strict)
        if level is not Level.KNOWN:
            commands.append(_group_command(group, level, workspace))
    commands += [command(Level.ERROR, {"title": "Fencepost"}, [error]) for error in run.errors]
    return commands


def _group_command(group: Group, level: Level, workspace: str) -> str:
    best = group.best
    if not group.finding:
        return command(level, position_of(None, best.path, workspace) | {"title": "Fencepost"}, [best.result.message])
    diagnostic = group.finding.diagnostic
    properties = position_of(diagnostic.location, best.path, workspace) | {"title": f"Fencepost: {diagnostic.kind}"}
    return command(level, properties, diagnostic_message(diagnostic, best.rerun_command))
