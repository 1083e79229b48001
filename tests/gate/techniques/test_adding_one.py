"""A new technique is one file and one registration. The example is that of ``CONTRIBUTING.md``."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]


@pytest.mark.slow
def test_the_documented_technique_runs_and_is_reported(tmp_path):
    package = tmp_path / "src" / "fencepost"
    shutil.copytree(ROOT / "src" / "fencepost", package)
    example = re.search(r"```python\n(.*?)```", (ROOT / "CONTRIBUTING.md").read_text(), re.DOTALL)
    (package / "gate" / "techniques" / "collect.py").write_text(example[1])
    registry = package / "gate" / "registry.py"
    source = registry.read_text().replace("Threads(),", "Threads(), Collect(),")
    registry.write_text(source + "from fencepost.gate.techniques.collect import Collect\n")
    shutil.copy(ROOT / "examples" / "inbox.py", tmp_path)

    process = subprocess.run(
        [sys.executable, "-m", "fencepost", "gate", "inbox.py", "-k", "collect", "--effort", "0.2"],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(package.parent)},
        capture_output=True,
        text=True,
        check=False,
    )

    assert process.returncode == 0, process.stdout + process.stderr
    assert re.search(r"collect .* \d+ garbage collections", process.stdout)
    assert "The garbage collector runs" in (tmp_path / "fencepost-results" / "report.html").read_text()
