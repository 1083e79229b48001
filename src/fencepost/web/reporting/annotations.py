"""Annotates the findings in GitHub Actions."""

import os
from collections.abc import Mapping

from fencepost.findings.annotations import command, diagnostic_message, position_of, repository_path, workspace_of
from fencepost.findings.layout import Level
from fencepost.web.reporting.presentation import describe_entry, remarks_on_other_parts
from fencepost.web.reporting.report import Report


def annotations(report: Report, environment: Mapping[str, str] = os.environ) -> list[str]:
    """Return a command for each cause that fails the run, each error and each stale entry, or nothing elsewhere."""
    workspace = workspace_of(environment)
    if workspace is None:
        return []
    commands = []
    for cause in report.failing:
        finding = cause.worst
        diagnostic = finding.diagnostic
        test_file = report.scope.root / finding.test.partition("::")[0]
        properties = position_of(diagnostic.location, test_file, workspace) | {"title": f"Fencepost: {finding.symptom}"}
        message = diagnostic_message(diagnostic, report.rerun_command(finding))
        message += [f"{remark.label}: {remark.text}" for remark in remarks_on_other_parts(report, cause)]
        commands.append(command(Level.ERROR, properties, message))
    commands += [command(Level.ERROR, {"title": "Fencepost"}, [problem]) for problem in report.problems]
    file = repository_path(report.options.accepted_path, workspace)
    properties = ({"file": file} if file else {}) | {"title": "Fencepost: stale entry"}
    stale = report.acceptance.stale_entries()
    return commands + [command(Level.WARNING, properties, [describe_entry(entry)]) for entry in stale]
