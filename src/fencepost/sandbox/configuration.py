"""The exceptions to the sandbox that a project has stored."""

import os
from pathlib import Path

from fencepost.base.project import as_list, read_settings
from fencepost.sandbox.policy import Policy, Resource


def with_project(policy: Policy, pyproject: Path | None) -> Policy:
    """Add what ``[tool.fencepost]`` allows. Its paths are relative to the file."""
    if pyproject is None:
        return policy
    settings = {key.replace("_", "-"): value for key, value in read_settings(pyproject).items()}
    stored = {resource: as_list(settings.get(f"allow-{resource}", [])) for resource in Resource}
    stored[Resource.PATH] = [str(pyproject.parent / os.path.expanduser(name)) for name in stored[Resource.PATH]]
    return Policy.of(*([*names, *stored[resource]] for resource, names in policy.names.items()))
