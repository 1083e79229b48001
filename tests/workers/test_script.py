"""The program that shows a finding without Fencepost."""

import os
import re
import subprocess
import sys

from tests.workers.check_files import LEASING_WORKER, SQLITE_QUEUE, run_fencepost


def test_the_worst_finding_comes_first_and_a_script_needs_no_fencepost(tmp_path):
    checks = ["mine.py::stopped[the start of job a #1]", "mine.py::killed[did b #1]"]
    outcome = run_fencepost(tmp_path, SQLITE_QUEUE + LEASING_WORKER, "gate", *checks, "-n", "1", "--issue")
    assert outcome.status == 1
    assert outcome.output.index("job 'b' runs twice") < outcome.output.index("job 'a' is delayed")

    _repeats_a_job, delays_a_job = re.findall(r"```python\n(# Save this.*?)```", outcome.output, re.DOTALL)
    (tmp_path / "script.py").write_text(delays_a_job)
    (tmp_path / "fencepost.py").write_text("raise ImportError")
    without_fencepost = os.environ | {"PYTHONPATH": str(tmp_path)}
    output = subprocess.check_output([sys.executable, "script.py"], cwd=tmp_path, env=without_fencepost, text=True)
    assert output == "done: a 0 x, b 1 x\n"
