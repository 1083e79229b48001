"""``python -m chaos`` passes correct solutions, fails broken ones in the right rows, and leaves nothing behind."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

ROOT = Path(__file__).parents[1]
ALTERNATIVES = ROOT / "tests" / "mutation" / "right"

WORKER_ROWS = [
    "SIGKILL claim at after-claim",
    "SIGKILL claim at after-commit",
    "SIGKILL finish at after-finish",
    "SIGKILL finish at after-commit",
    "SIGKILL redrive at after-audit",
    "SIGKILL redrive at after-redrive",
    "SIGKILL redrive at after-commit",
    "SIGKILL while creating the tables",
    "SIGKILL leaves a hot journal",
    "two processes claim concurrently",
    "a worker dies after sending",
]
CLIENT_ROWS = [
    "SIGKILL apply_event at after-total",
    "SIGKILL apply_event at after-commit",
    "SIGKILL consume_line at after-total",
    "SIGKILL consume_line at after-commit",
    "SIGKILL while creating the tables",
    "SIGKILL leaves a hot journal",
    "a client dies before its ACK",
]

COMMIT_AND_CONTINUE = 'con.execute("COMMIT"); con.execute("BEGIN IMMEDIATE")'
AFTER_CLAIM = '_reach(fault, "after-claim")'
AFTER_AUDIT = '_reach(fault, "after-audit")'
AFTER_FINISH = '_reach(fault, "after-finish")'
AFTER_TOTAL = '_reach(fault, "after-total")'
SEND = "outcome = _deliver(send, ticket)"


def command(*arguments):
    return [sys.executable, "-m", "chaos", *map(str, arguments)]


def run_chaos(*arguments):
    return subprocess.run(command(*arguments), cwd=ROOT, capture_output=True, text=True, check=False)  # noqa: S603


def rows(output, status):
    """Return the names of the rows with this status."""
    return re.findall(rf"^  {status} +(.+?)(?:  .*)?$", output, re.MULTILINE)


def broken_copy(directory, exercise, old, new):
    source = (ROOT / f"{exercise}.py").read_text()
    assert source.count(old) == 1
    file = directory / f"{exercise}.py"
    file.write_text(source.replace(old, new))
    return file


def test_the_shipped_files_pass_every_row():
    run = run_chaos("--seed", 7, "--rounds", 2)
    assert (run.returncode, run.stderr) == (0, "")
    assert run.stdout.startswith("seed 7\n")
    assert rows(run.stdout, "ok") == WORKER_ROWS + CLIENT_ROWS
    assert run.stdout.endswith("18 passed, 0 failed\n")


@pytest.mark.parametrize(
    ("worker", "client"),
    [("class_based", "dataclasses_and_types"), ("one_update_returning", "upsert"), ("sql_heavy", "context_managers")],
)
def test_alternative_solutions_pass_every_row(worker, client):
    files = ["--worker", ALTERNATIVES / f"worker/{worker}.py", "--client", ALTERNATIVES / f"client/{client}.py"]
    run = run_chaos(*files, "--seed", 0, "--rounds", 1)
    assert run.returncode == 0
    assert rows(run.stdout, "ok") == WORKER_ROWS + CLIENT_ROWS


@pytest.mark.parametrize(
    ("exercise", "old", "new", "failing_rows", "message"),
    [
        pytest.param(
            "worker",
            AFTER_AUDIT,
            f"{COMMIT_AND_CONTINUE}; {AFTER_AUDIT}",
            ["SIGKILL redrive at after-audit", "SIGKILL redrive at after-redrive"],
            "wrong row in redrives",
            id="half of a change survives",
        ),
        pytest.param(
            "worker",
            AFTER_FINISH,
            f'{AFTER_FINISH}; _reach(fault, "after-commit")',
            ["SIGKILL finish at after-commit"],
            "wrong row in jobs",
            id="after-commit comes before the commit",
        ),
        pytest.param(
            "worker",
            AFTER_CLAIM,
            "pass",
            ["SIGKILL claim at after-claim"],
            "the after-claim hook was never called: the call returned {",
            id="a hook is missing",
        ),
        pytest.param(
            "worker",
            AFTER_FINISH,
            'lock = _directory_of(con) + b"lock"; os.mkdir(lock); ' + AFTER_FINISH + "; os.rmdir(lock)",
            ["SIGKILL finish at after-finish"],
            "finish raised FileExistsError(",
            id="a stale lock stops the next process",
        ),
        pytest.param(
            "worker",
            "seq, job_id, qty, token, attempts, deadline = row",
            f"seq, job_id, qty, token, attempts, deadline = row; {COMMIT_AND_CONTINUE}",
            ["two processes claim concurrently"],
            "'owner': 'bob', 'qty': 7, 'token': 1}, expected None",
            id="the lock is released between select and update",
        ),
        pytest.param(
            "worker",
            SEND,
            f'finish(con, ticket, "ok", first_ms); {SEND}',
            ["SIGKILL leaves a hot journal", "a worker dies after sending"],
            "status='done'",
            id="a job is done before it is sent",
        ),
        pytest.param(
            "worker",
            SEND,
            f'{SEND} if ticket["attempt"] == 1 else "ok"',
            ["a worker dies after sending"],
            "expected 2 requests, but the receiver saw 1",
            id="a job is not sent again",
        ),
        pytest.param(
            "worker",
            'send({"id": ticket["id"],',
            'send({"id": ticket["id"] + str(ticket["token"]),',
            ["a worker dies after sending"],
            "the receiver recorded {'snack1': 7, 'snack2': 7}, expected {'snack': 7}",
            id="a job has two effects",
        ),
        pytest.param(
            "client",
            AFTER_TOTAL,
            f"{COMMIT_AND_CONTINUE}; {AFTER_TOTAL}",
            ["SIGKILL apply_event at after-total", "SIGKILL consume_line at after-total"],
            "wrong row in checkpoint",
            id="the total is committed without the cursor",
        ),
        pytest.param(
            "client",
            AFTER_TOTAL,
            "os._exit(0)",
            CLIENT_ROWS,
            "the process exited unexpectedly",
            id="the process exits",
        ),
    ],
)
def test_a_broken_copy_fails_the_rows_that_it_breaks(tmp_path, exercise, old, new, failing_rows, message):
    run = run_chaos(f"--{exercise}", broken_copy(tmp_path, exercise, old, new), "--seed", 0, "--rounds", 1)
    assert (run.returncode, run.stderr) == (1, "")
    assert rows(run.stdout, "FAIL") == failing_rows
    assert message in run.stdout


def test_the_printed_seed_reproduces_a_failure(tmp_path):
    file = broken_copy(tmp_path, "client", AFTER_TOTAL, f"{COMMIT_AND_CONTINUE}; {AFTER_TOTAL}")
    first = run_chaos("--client", file, "--rounds", 1)
    seed = int(re.search(r"--seed (\d+)", first.stdout)[1])
    assert run_chaos("--client", file, "--rounds", 1, "--seed", seed).stdout == first.stdout


def test_a_call_that_hangs_fails_its_row(tmp_path):
    hang = 'os.read(os.pipe()[0], 1) if fault and ticket["owner"] == "alice" and lease_ms == 1000 else None'
    file = broken_copy(tmp_path, "worker", AFTER_CLAIM, f"{AFTER_CLAIM}; {hang}")
    short_timeout = "import chaos.process, chaos.__main__; chaos.process.TIMEOUT_S = 3; exit(chaos.__main__.main())"
    arguments = [sys.executable, "-c", short_timeout, "--worker", file, "--rounds", "1"]
    run = subprocess.run(arguments, cwd=ROOT, capture_output=True, text=True, check=False)  # noqa: S603
    assert run.returncode == 1
    assert rows(run.stdout, "FAIL") == ["two processes claim concurrently"]
    assert "timed out after 3 s" in run.stdout


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--worker", "missing.py"], "missing.py is not a file"),
        (["--worker", "README.md"], "SyntaxError"),
        (["--worker", "client.py"], "has no attribute 'open_queue'"),
        (["--rounds", "0"], "--rounds must be at least 1"),
        (["--seed", "x"], "invalid int value"),
    ],
)
def test_bad_input_exits_with_status_2(arguments, message):
    run = run_chaos(*arguments)
    assert (run.returncode, run.stdout) == (2, "")
    assert message in run.stderr


def test_a_run_leaves_no_file_behind(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
    file = broken_copy(tmp_path, "client", AFTER_TOTAL, "pass")  # two rows pass, and two fail
    assert run_chaos("--client", file, "--rounds", 1).returncode == 1
    assert list(tmp_path.iterdir()) == [file]


@pytest.mark.parametrize("stop_signal", [signal.SIGINT, signal.SIGTERM], ids=lambda number: number.name)
def test_an_interrupted_run_leaves_no_process_or_file_behind(tmp_path, monkeypatch, stop_signal):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    announce_and_hang = 'os.write(2, b"%d\\n" % os.getpid()); os.read(os.pipe()[0], 1)'
    file = broken_copy(tmp_path, "worker", AFTER_CLAIM, announce_and_hang)
    with subprocess.Popen(  # noqa: S603
        command("--worker", file), cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, process_group=0
    ) as runner:
        child = psutil.Process(int(runner.stderr.readline()))
        os.killpg(runner.pid, stop_signal)  # to the whole group, as a terminal does
        _output, errors = runner.communicate()
    assert (runner.returncode, errors) == (130, "interrupted\n")
    assert not child.is_running()
    assert list(tmp_path.iterdir()) == [file]
