"""The documentation shows what its commands really print. ``python -m tests.test_docs`` updates the pages."""

import functools
import os
import pkgutil
import re
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

import pytest

import _fencepost_pytest
import fencepost
from fencepost.model.queues.guarantees import GUARANTEES
from tests.progress import PROGRESS_LINE

ROOT = Path(__file__).parents[1]
PAGES = ["README.md", "examples/fastapi.md", *sorted(str(path.relative_to(ROOT)) for path in ROOT.glob("docs/*.md"))]
PAGES_WITHOUT_COMMANDS = [
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "benchmarks/README.md",
    "docs/contracts/README.md",
    "docs/findings/README.md",
    "docs/findings/queues.md",
    "examples/README.md",
]

CODE_BLOCK = re.compile(
    r"(?P<introduction>[^\n]*)\n\n(?P<fence>```+)(?P<language>\w+)\n(?P<text>.*?)^(?P=fence)$", re.MULTILINE | re.DOTALL
)
TRAILING_FILE_NAME = re.compile(r"`([\w./]+)`:$")
COMMAND_LINE = re.compile(r"^\$ (.*)$", re.MULTILINE)
BLANK_LINE_AFTER_PROGRESS = re.compile(r"\n\n(?==+ fencepost =+$)", re.MULTILINE)  # a quick run prints no progress
OPTIONAL_COUNTER = re.compile(r", 0 (kills?|repeated via a longer path)(?=[,;\n])|0 of 0 scenarios?, ")
EXPLORED_RACES = re.compile(r"(?<=; all schedules in ).*")  # how many are complete depends on the effort
LONG_DURATION = re.compile(r"(?<=0s) \(0:0:0\)")  # pytest repeats a duration of a minute or more in this form
COUNTED_PHRASE = re.compile(r"\b0( [a-z]+)+")
RELATIVE_LINK = re.compile(r"\]\((?P<path>[^)#:]*)(?:#(?P<anchor>[^)]+))?\)")
HEADING = re.compile(r"^#+ (.*)$", re.MULTILINE)
AUTODOC_DIRECTIVE = re.compile(r"^\.\. auto\w+:: ([\w.]+)", re.MULTILINE)

HOME = "/home/me"
"""What the pages show in place of the directory in which the commands run."""
SETTINGS = "[tool.fencepost]\nn = 0\nseed = 1\n"
"""With these, the same bugs are found in the same order."""
HIDDEN_VARIABLES = ("PYTEST_", "COV_", "GITHUB_", "FORCE_COLOR")
"""Prefixes of the environment variables that would change the output of a command."""


def regenerate(page, directory, effort_if_valid=1):
    """Return the text of a page with the current output of the commands in its console blocks.

    A code block whose introduction ends in a file name is saved as that file. A command sees the latest version above
    it or, if there is none, the first version below it. A block that shows the verdict ``valid`` runs with
    ``effort_if_valid``, since it has no bug to find.
    """
    # The examples are linked only if a command needs them, because a page's bare `pytest` would collect their tests.
    if any("examples/" in command for command in COMMAND_LINE.findall(page)):
        (directory / "examples").symlink_to(ROOT / "examples")
    for block in reversed(list(CODE_BLOCK.finditer(page))):
        save_if_file(block, directory)

    def regenerate_block(block):
        save_if_file(block, directory)
        text = block["text"]
        if block["language"] != "console":
            return block[0]
        effort = effort_if_valid if "verdict: valid" in text else 1
        (directory / "pyproject.toml").write_text(f"{SETTINGS}effort = {effort}\n")
        transcripts = [transcript(command, directory) for command in COMMAND_LINE.findall(text)]
        return block[0].replace(text, "".join(transcripts))

    return CODE_BLOCK.sub(regenerate_block, page)


def save_if_file(block, directory):
    if file_name := TRAILING_FILE_NAME.search(block["introduction"]):
        path = directory / file_name[1]
        path.parent.mkdir(exist_ok=True)
        path.write_text(block["text"])


def transcript(command, directory):
    """Run a shell command, and return it with its output. Progress lines depend on timing, and are left out."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(HIDDEN_VARIABLES)}
    environment["PATH"] = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    environment["COLUMNS"] = "80"
    process = subprocess.run(  # noqa: S603 - a command from our own pages
        ["bash", "-c", command],  # noqa: S607
        cwd=directory,
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    )
    output = PROGRESS_LINE.sub("", process.stdout + process.stderr).lstrip("\n")
    return f"$ {command}\n{output}".strip().replace(str(directory), HOME) + "\n"


def normalized_lines(page):
    """Remove what differs from run to run: numbers, plurals, column widths, and counters that are sometimes zero."""
    text = re.sub(r"[\d,.]*\d", "0", page)
    text = re.sub(r" +", " ", text)
    text = BLANK_LINE_AFTER_PROGRESS.sub("\n", text)
    text = OPTIONAL_COUNTER.sub("", text)
    text = EXPLORED_RACES.sub("", text)
    text = LONG_DURATION.sub("", text)
    text = COUNTED_PHRASE.sub(lambda phrase: re.sub(r"s\b", "", phrase[0]), text)
    return text.splitlines()


def anchor_of(heading):
    """Derive an anchor as GitHub and MyST do."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


PAGES_WITH_COMMANDS = [page for page in PAGES if "```console" in (ROOT / page).read_text()]


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("page", PAGES_WITH_COMMANDS)
def test_commands_print_what_the_page_shows(page, tmp_path):
    text = (ROOT / page).read_text()
    assert normalized_lines(regenerate(text, tmp_path, effort_if_valid=0.1)) == normalized_lines(text)


def test_a_slow_run_of_pytest_matches_a_quick_one():
    assert normalized_lines("2 passed in 65.21s (0:01:05)") == normalized_lines("2 passed in 16.37s")


def test_the_readme_shows_the_output_of_the_tutorial():
    blocks = CODE_BLOCK.finditer((ROOT / "README.md").read_text())
    (output,) = [block["text"] for block in blocks if block["language"] == "text"]
    assert output in (ROOT / "docs/web.md").read_text()


def test_the_readme_and_the_index_offer_the_same_ways_in():
    def table(page):
        rows = re.search(r"^\| If you have .*?\n\n", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)[0]
        return re.sub(r"\[(.*?)\]\(.*?\)", r"\1", rows)

    assert table("README.md") == table("docs/index.md")


@pytest.mark.parametrize("page", [*PAGES, *PAGES_WITHOUT_COMMANDS])
def test_relative_links_point_to_existing_files_and_headings(page):
    path = ROOT / page
    for link in RELATIVE_LINK.finditer(path.read_text()):
        target = path.parent / (link["path"] or path.name)
        assert target.exists(), link[0]
        if link["anchor"]:
            assert link["anchor"] in anchors(target), link[0]


@functools.cache
def anchors(path):
    text = CODE_BLOCK.sub(r"\g<introduction>", path.read_text())
    return set(map(anchor_of, HEADING.findall(text)))


def test_the_installation_page_has_the_lowest_versions():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    required = set(project["dependencies"])
    shown = set(re.findall(r"`([\w-]+>=[\d.]+)`", (ROOT / "docs/install.md").read_text()))
    assert required <= shown <= required.union(project["optional-dependencies"]["web"])


def documented_objects():
    """Return the objects on the API page, by name."""
    paths = AUTODOC_DIRECTIVE.findall((ROOT / "docs" / "api.md").read_text())
    return {path.rpartition(".")[2]: pkgutil.resolve_name(path) for path in paths}


def test_the_api_page_has_every_public_name():
    documented = documented_objects()
    assert [name for name in fencepost.__all__ if documented.get(name) is not getattr(fencepost, name)] == []


def test_the_api_page_has_every_fixture():
    fixtures = {name for name in vars(_fencepost_pytest) if name.startswith("fencepost_")}
    assert fixtures
    assert fixtures <= documented_objects().keys()


def test_the_manual_states_each_guarantee_of_a_queue():
    rows = re.findall(r"^\| `([\w-]+)` \| (.*?) \|", (ROOT / "docs" / "guarantees.md").read_text(), re.MULTILINE)
    assert rows[: len(GUARANTEES)] == [(each.name, f"{each.sentence.capitalize()}.") for each in GUARANTEES]


def update_page(path):
    with tempfile.TemporaryDirectory() as directory:
        path.write_text(regenerate(path.read_text(), Path(directory)))


if __name__ == "__main__":
    for name in sys.argv[1:] or PAGES_WITH_COMMANDS:
        update_page(ROOT / name)
