"""The gate in a CI job and on other people's machines: hostile text, signals, mounts, locales and platforms."""

import os
import re
import signal
import subprocess
import sys

import psutil
import pytest

from tests.check_files import RACY, REDIS_LIST
from tests.cli.helpers import COMMAND, environment, gate, result_file, run, written

pytestmark = pytest.mark.slow

HOSTILE = "r\xf6d \x1b[31m\n```\n# A heading\n::error::a command ##[error]another"
IN_A_NAMESPACE = ["unshare", "--map-root-user", "--mount", "sh", "-c"]


@pytest.mark.parametrize(
    "text",
    [
        f"print({HOSTILE[3:]!r}, flush=True)\nraise RuntimeError({HOSTILE!r})\n{RACY}",
        f"{RACY}def open(path): raise RuntimeError({HOSTILE!r})",
        RACY.replace("SELECT n FROM", "SELECT n /* \x1b[31m ``` ##[error] */ FROM"),
    ],
    ids=["import", "open", "SQL"],
)
def test_text_from_the_code_under_test_stays_text(text, tmp_path):
    (tmp_path / "a|b.py").write_text(text)
    command = [*COMMAND, "gate", "a|b.py::interleave[short]", "--seed", "1", "--issue"]
    process = run(tmp_path, *command, LC_ALL="C", PYTHONCOERCECLOCALE="0", PYTHONUTF8="0")
    summary = result_file(tmp_path, "summary.md")
    assert r"\x1b[31m" in process.stdout
    assert not re.search(r"^\s*::|##\[|\x1b|^# A heading", process.stdout + process.stderr + summary, re.MULTILINE)
    assert re.findall(r"^`+", summary, re.MULTILINE) == ["````", "````"]
    assert r"| a\|b.py |" in summary


@pytest.mark.parametrize("signal_number", [signal.SIGTERM, signal.SIGINT])
@pytest.mark.parametrize("where", ["{wait}", "def stall(con): {wait}"], ids=["in the import", "in a call"])
def test_a_signal_writes_the_report_and_cleans_up(where, signal_number, tmp_path):
    fifo = tmp_path / "arrived"
    os.mkfifo(fifo)
    wait = f"Path({str(fifo)!r}).write_text(os.getcwd() + os.linesep); threading.Event().wait()"
    (tmp_path / "mine.py").write_text(
        f"import os, threading\nfrom pathlib import Path\n{RACY}{where.format(wait=wait)}"
    )
    command = [*COMMAND, "gate", "mine.py"]
    with psutil.Popen(command, cwd=tmp_path, env=environment(), stdout=subprocess.PIPE) as running:
        directory = fifo.read_text().splitlines()[0]
        descendants = running.children(recursive=True)
        running.send_signal(signal_number)
        assert running.stdout.read().rstrip().endswith(b"verdict: unknown")
    assert [process for process in descendants if process.is_running()] == []
    assert written(tmp_path)["verdict"] == "unknown"
    is_scratch_directory = directory != str(tmp_path)
    assert os.path.exists(directory) != is_scratch_directory


@pytest.mark.parametrize("mounts", [["/dev/shm"], ["/dev/shm", "/var/tmp"]])  # noqa: S108
def test_a_noexec_mount_does_not_stop_redis(mounts, tmp_path):
    if run(tmp_path, *IN_A_NAMESPACE, "true").returncode:
        pytest.skip("this user may not make a mount namespace")
    (tmp_path / "mine.py").write_text(REDIS_LIST)
    mount_commands = [f"mount -t tmpfs -o noexec,size=1g none {path}" for path in mounts]
    script = " && ".join([*mount_commands, 'exec "$@"'])
    variables = {"TMPDIR": mounts[-1]} if len(mounts) > 1 else {}
    process = run(tmp_path, *IN_A_NAMESPACE, script, "sh", *COMMAND, "gate", "mine.py", "-k", "answers", **variables)
    assert process.returncode == 0, process.stdout


@pytest.mark.essential
@pytest.mark.parametrize(
    "url", ["unix:///tmp/redis.sock", "mysql://me:s3cret@127.0.0.1/shop", "host=db password=s3cret"]
)
def test_a_database_that_cannot_be_used_is_refused_in_one_line(url, tmp_path):
    (tmp_path / "mine.py").write_text(RACY)
    process = gate(tmp_path, "mine.py", "--database", url)
    assert process.returncode == 2
    assert process.stdout.count("\n") == 1
    assert "s3cret" not in process.stdout
    assert process.stdout.startswith("error: --database: ")


def test_only_the_cpus_of_this_process_count(tmp_path):
    code = "import os; os.sched_setaffinity(0, [min(os.sched_getaffinity(0))]); from fencepost.cli.parser import jobs"
    assert run(tmp_path, sys.executable, "-c", f"{code}; print(jobs('auto'))").stdout == "1\n"
