"""Puts the files of a test into a Git repository."""

import subprocess
from pathlib import Path


def git(directory: Path, *arguments: str) -> None:
    identity = ["-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
    subprocess.run(["git", *identity, *arguments], cwd=directory, check=True, capture_output=True)  # noqa: S603, S607


def commit_all(directory: Path) -> None:
    git(directory, "init")
    git(directory, "add", "--all")
    git(directory, "commit", "--message=Begin")
