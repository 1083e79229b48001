"""The gate in a CI job and on other people's machines: hostile text, signals, mounts, locales and platforms."""

import os
import re
import signal
import subprocess
import sys

import psutil
import pytest

from tests.cli.test_gate import COMMAND, environment, gate, written
from tests.storage.test_redis_given import LIST
from tests.target.test_loader import RACY

HOSTILE = "r\xf6d \x1b[31m\n```\n# A heading\n::error::a command ##[error]another"
IN_A_NAMESPACE = ["unshare", "--map-root-user", "--mount", "sh", "-c"]


def run(command, folder, **variables):
    return subprocess.run(  # noqa: S603 - our own command
        command, cwd=folder, env=environment() | variables, capture_output=True, errors="replace", check=False
    )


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
    done = run(command, tmp_path, LC_ALL="C", PYTHONCOERCECLOCALE="0", PYTHONUTF8="0")
    summary = (tmp_path / "fencepost-results" / "summary.md").read_text()
    assert r"\x1b[31m" in done.stdout
    assert not re.search(r"^\s*::|##\[|\x1b|^# A heading", done.stdout + done.stderr + summary, re.MULTILINE)
    assert re.findall(r"^`+", summary, re.MULTILINE) == ["````", "````"]
    assert r"| a\|b.py |" in summary


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
@pytest.mark.parametrize("where", ["{wait}", "def stall(con): {wait}"], ids=["in the import", "in a call"])
def test_a_signal_writes_the_report_and_cleans_up(where, number, tmp_path):
    fifo = tmp_path / "arrived"
    os.mkfifo(fifo)
    wait = f"Path({str(fifo)!r}).write_text(os.getcwd() + os.linesep); threading.Event().wait()"
    (tmp_path / "mine.py").write_text(
        f"import os, threading\nfrom pathlib import Path\n{RACY}{where.format(wait=wait)}"
    )
    with psutil.Popen(
        [*COMMAND, "gate", "mine.py"], cwd=tmp_path, env=environment(), stdout=subprocess.PIPE
    ) as running:
        directory = fifo.read_text().splitlines()[0]
        family = running.children(recursive=True)
        running.send_signal(number)
        assert running.stdout.read().rstrip().endswith(b"verdict: unknown")
    assert [process for process in family if process.is_running()] == []
    assert written(tmp_path)["verdict"] == "unknown"
    assert os.path.exists(directory) == (directory == str(tmp_path)), "the scratch directory is left"


@pytest.mark.parametrize("mounts", [["/dev/shm"], ["/dev/shm", "/var/tmp"]])  # noqa: S108
def test_a_noexec_mount_does_not_stop_redis(mounts, tmp_path):
    if run([*IN_A_NAMESPACE, "true"], tmp_path).returncode:
        pytest.skip("this user may not make a mount namespace")
    (tmp_path / "mine.py").write_text(LIST)
    script = " && ".join([*(f"mount -t tmpfs -o noexec,size=1g none {path}" for path in mounts), 'exec "$@"'])
    variables = {"TMPDIR": mounts[-1]} if len(mounts) > 1 else {}
    done = run([*IN_A_NAMESPACE, script, "sh", *COMMAND, "gate", "mine.py", "-k", "answers"], tmp_path, **variables)
    assert done.returncode == 0, done.stdout


@pytest.mark.parametrize("change", ["sys.platform = 'darwin'", "sys.modules['fcntl'] = None; del os.fork"])
def test_an_unsupported_platform_gets_one_line(change, tmp_path):
    (tmp_path / "mine.py").write_text(RACY)
    code = f"import os, sys; from fencepost.__main__ import main; {change}; sys.exit(main())"
    done = run([sys.executable, "-c", code, "gate", "mine.py"], tmp_path)
    assert (done.returncode, done.stderr) == (2, "")
    assert re.fullmatch("fencepost: this platform is not supported: Fencepost needs Linux.*\n", done.stdout)


@pytest.mark.parametrize(
    "url", ["unix:///tmp/redis.sock", "mysql://me:s3cret@127.0.0.1/shop", "host=db password=s3cret"]
)
def test_a_database_that_cannot_be_used_is_refused_in_one_line(url, tmp_path):
    (tmp_path / "mine.py").write_text(RACY)
    done = gate(tmp_path, "mine.py", "--database", url)
    assert (done.returncode, done.stdout.count("\n"), "s3cret" in done.stdout) == (2, 1, False)
    assert done.stdout.startswith("fencepost: --database: ")


def test_only_the_cpus_of_this_process_count(tmp_path):
    code = "import os; os.sched_setaffinity(0, [min(os.sched_getaffinity(0))]); from fencepost.__main__ import jobs"
    assert run([sys.executable, "-c", f"{code}; print(jobs('auto'))"], tmp_path).stdout == "1\n"
