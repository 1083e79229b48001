"""The documentation shows what its commands print. Run this file as a program to write that into the pages anew."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]
PAGES = ["README.md", *sorted(str(each.relative_to(ROOT)) for each in ROOT.glob("docs/*.md"))]
BLOCK = re.compile(
    r"(?P<before>[^\n]*)\n\n(?P<fence>```+)(?P<kind>\w+)\n(?P<text>.*?)^(?P=fence)$", re.MULTILINE | re.DOTALL
)
NAMED = re.compile(r"`([\w.]+)`:$")
HOME = "/home/me"
"""Takes the place of the folder where the commands run."""
SETTINGS = "[tool.fencepost]\nn = 0\nseed = 1\n"
"""With these, the same bugs are found in the same order."""


def run_again(page: str, folder: Path, effort_if_valid: float = 1) -> str:
    """The page with what its commands print now. If a line ends in the name of a file, the next block is that file."""
    (folder / "examples").symlink_to(ROOT / "examples")

    def again(block: re.Match[str]) -> str:
        text = block["text"]
        if named := NAMED.search(block["before"]):
            (folder / named[1]).write_text(text)
        if block["kind"] == "console":
            effort = effort_if_valid if "verdict: valid" in text else 1
            (folder / "pyproject.toml").write_text(f"{SETTINGS}effort = {effort}\n")
            text = "".join(printed(command, folder) for command in re.findall(r"^\$ (.*)$", text, re.MULTILINE))
        return block[0].replace(block["text"], text)

    return BLOCK.sub(again, page)


def printed(command: str, folder: Path) -> str:
    """The command and what it prints, but not how far it has come, which depends on the time."""
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "COV_"))}
    environment |= {"PATH": path, "COLUMNS": "80"}
    shell = ["bash", "-c", command]
    done = subprocess.run(shell, cwd=folder, env=environment, capture_output=True, text=True, check=False)  # noqa: S603 - our own pages
    output = re.sub(r"^(\d+ of \d+ checks, |importing, ).*\n", "", done.stdout + done.stderr, flags=re.MULTILINE)
    return f"$ {command}\n{output.strip()}\n".replace(str(folder), HOME)


def like(page: str) -> str:
    """Without what differs from one run to the next: numbers, how wide a column is, and what is done only sometimes."""
    told = re.sub(r" +", " ", re.sub(r"[\d,.]*\d", "0", page))
    return re.sub(", 0 (killed meanwhile|also by another way)", "", told)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("page", PAGES)
def test_commands_print_what_the_page_says(page: str, tmp_path: Path) -> None:
    text = (ROOT / page).read_text()
    assert like(run_again(text, tmp_path, effort_if_valid=0.1)).splitlines() == like(text).splitlines()


@pytest.mark.parametrize("page", [*PAGES, "CONTRIBUTING.md", "docs/findings/README.md", "docs/contracts/README.md"])
def test_links_lead_somewhere(page: str) -> None:
    links = re.findall(r"\]\(([^)#:]+)\)", (ROOT / page).read_text())
    assert [link for link in links if not (ROOT / page).parent.joinpath(link).exists()] == []


if __name__ == "__main__":
    for name in sys.argv[1:] or PAGES:
        with tempfile.TemporaryDirectory() as place:
            (ROOT / name).write_text(run_again((ROOT / name).read_text(), Path(place)))
