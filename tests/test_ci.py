"""``.ci/run`` provides the newest Python. It runs here in a project whose tools are stubs."""

import shutil
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.integration

ROOT = Path(__file__).parents[1]
REAL_TOOLS = ("bash", "chmod", "cp", "date", "dirname", "git", "grep", "ln", "mkdir", "mktemp", "rm")
README = "python3 -m venv .venv && .venv/bin/tox run -e gate\npython3 -m venv .venv && .venv/bin/tox run\n"
STUBS = {
    "python3": '[ "$1" = -V ] && echo oldest && exit; mkdir -p .venv/bin; cp "$(command -v tox)" .venv/bin',
    "tox": '[ "$3" != platforms ] || echo "$(python3 -V), $(python3.14 -V || echo none)"',
    "strace": "",
    "pgbouncer": "",
}
MICROMAMBA = """
while [ "$1" != -p ]; do shift; done
mkdir -p "$2/bin"
for name in python3 python3.14; do
    printf '#!/bin/sh\\necho installed\\n' > "$2/bin/$name"
    chmod +x "$2/bin/$name"
done
"""


def run_ci(directory, stubs):
    """Run the script with only the real tools and the stubs on ``PATH``."""
    tools = directory / "bin"
    tools.mkdir()
    for name in REAL_TOOLS:
        (tools / name).symlink_to(shutil.which(name))
    for name, script in (STUBS | stubs).items():
        (tools / name).write_text(f"#!/bin/sh\n{script}\n")
        (tools / name).chmod(0o755)
    project = directory / "project"
    (project / ".ci").mkdir(parents=True)
    shutil.copy(ROOT / ".ci" / "run", project / ".ci")
    (project / "README.md").write_text(README)
    commit = "git init -q && git add . && git -c user.name=Test -c user.email=test@example.com commit -qm Start"
    command = [tools / "bash", "-c", f"{commit} && .ci/run"]
    environment = {"PATH": str(tools), "TMPDIR": str(directory)}
    return subprocess.run(command, cwd=project, env=environment, capture_output=True, text=True, check=True)  # noqa: S603 - our own script


@pytest.mark.parametrize(
    ("stubs", "found"),
    [
        pytest.param({"python3.14": "echo present", "micromamba": MICROMAMBA}, "present", id="present"),
        pytest.param({"micromamba": MICROMAMBA}, "installed", id="missing"),
        pytest.param({"python3.14": "exit 127", "micromamba": MICROMAMBA}, "installed", id="empty shim"),
        pytest.param({"micromamba": "exit 1"}, "none", id="failed"),
        pytest.param({}, "none", id="no micromamba"),
    ],
)
def test_the_newest_python_is_provided_or_said_to_be_skipped(stubs, found, tmp_path):
    process = run_ci(tmp_path, stubs)
    assert process.stdout == f"oldest, {found}\n"
    assert ("the tests on that version will be skipped" in process.stderr) == (found == "none")
