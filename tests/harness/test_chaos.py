"""``python -m chaos`` passes correct solutions, fails broken ones in the right rows, and keeps their databases."""

import os
import re
import signal
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import psutil
import pytest

from chaos.experiments import ALICE_CLAIMS, ENQUEUE
from chaos.process import Failure
from chaos.targets import Worker
from chaos.trial import new_trial

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
ALTERNATIVES = ROOT / "tests" / "mutation" / "right"

WORKER_ROWS = [
    "SIGKILL claim at after-claim",
    "SIGKILL claim at after-commit",
    "SIGKILL finish at after-finish",
    "SIGKILL finish at after-commit",
    "SIGKILL redrive at after-audit",
    "SIGKILL redrive at after-redrive",
    "SIGKILL redrive at after-commit",
    "SIGKILL while opening a file",
    "two processes open a file at once",
    "two processes claim concurrently",
    "a worker dies after sending",
]
CLIENT_ROWS = [
    "SIGKILL apply_event at after-total",
    "SIGKILL apply_event at after-commit",
    "SIGKILL consume_line at after-total",
    "SIGKILL consume_line at after-commit",
    "SIGKILL while opening a file",
    "two processes open a file at once",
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
    [("class_based", "dataclasses_and_types"), ("one_update_returning", "upsert"), ("sql_heavy", "sql_heavy")],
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
            "rows.redrives has a length of ",
            id="half of a change survives",
        ),
        pytest.param(
            "worker",
            AFTER_FINISH,
            f'{AFTER_FINISH}; _reach(fault, "after-commit")',
            ["SIGKILL finish at after-commit"],
            "rows.jobs[",
            id="after-commit comes before the commit",
        ),
        pytest.param(
            "worker",
            AFTER_CLAIM,
            "pass",
            ["SIGKILL claim at after-claim"],
            "the after-claim hook was never called: the call returns {",
            id="a hook is missing",
        ),
        pytest.param(
            "worker",
            AFTER_FINISH,
            'lock = _directory_of(con) + b"lock"; os.mkdir(lock); ' + AFTER_FINISH + "; os.rmdir(lock)",
            ["SIGKILL finish at after-finish"],
            "finish() raises FileExistsError(",
            id="a stale lock stops the next process",
        ),
        pytest.param(
            "worker",
            "seq, job_id, qty, token, attempts, deadline = row",
            f"seq, job_id, qty, token, attempts, deadline = row; {COMMIT_AND_CONTINUE}",
            ["two processes claim concurrently"],
            '"owner": "bob", "token": 1, "attempt": 1, "lease_until": 1000}, expected None',
            id="the lock is released between select and update",
        ),
        pytest.param(
            "worker",
            SEND,
            f'finish(con, ticket, "ok", first_ms); {SEND}',
            ["a worker dies after sending"],
            'status="done"',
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
            'the receiver applied [{"id": "snack1", "qty": 7}, {"id": "snack2", "qty": 7}], expected [{"id": "snack", ',
            id="a job has two effects",
        ),
        pytest.param(
            "worker",
            '"qty": ticket["qty"]})',
            '"qty": ticket["qty"] * ticket["attempt"]})',
            ["a worker dies after sending"],
            'the receiver applied [{"id": "snack", "qty": 7}, {"id": "snack", "qty": 14}], expected ',
            id="a job is sent again with another quantity",
        ),
        pytest.param(
            "client",
            AFTER_TOTAL,
            f"{COMMIT_AND_CONTINUE}; {AFTER_TOTAL}",
            ["SIGKILL apply_event at after-total", "SIGKILL consume_line at after-total"],
            "rows.checkpoint[0].total is ",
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
    file = broken_copy(tmp_path, exercise, old, new)
    run = run_chaos(f"--{exercise}", file, "--seed", 0, "--rounds", 1, "--results", tmp_path)
    assert (run.returncode, run.stderr) == (1, "")
    assert rows(run.stdout, "FAIL") == failing_rows
    assert message in run.stdout


def test_experiments_can_be_listed_and_selected():
    titles = [*(f"worker: {row}" for row in WORKER_ROWS), *(f"client: {row}" for row in CLIENT_ROWS)]
    assert run_chaos("--list").stdout.splitlines() == titles
    assert all(sum(title in other for other in titles) == 1 for title in titles)  # so each can be selected alone
    run = run_chaos("-k", "AFTER-AUDIT", "-k", "client: SIGKILL while", "--rounds", 1)
    assert rows(run.stdout, "ok") == ["SIGKILL redrive at after-audit", "SIGKILL while opening a file"]


def test_the_printed_command_repeats_one_experiment(tmp_path):
    file = broken_copy(tmp_path, "client", AFTER_TOTAL, f"{COMMIT_AND_CONTINUE}; {AFTER_TOTAL}")
    first = run_chaos("--client", file, "--rounds", 1, "--results", tmp_path)
    report = re.search(r"  FAIL  SIGKILL consume_line.*?reproduce: (.*?)\n", first.stdout, re.DOTALL)
    pasted = f"{report[1]} --results {tmp_path}"
    again = subprocess.run(pasted, shell=True, cwd=ROOT, capture_output=True, text=True, check=False)  # noqa: S602
    assert again.stdout.endswith(f"client.py\n{report[0]}\n0 passed, 1 failed\n")


def test_a_failure_keeps_the_database_and_the_journal_as_the_kill_left_them(tmp_path):
    spill = 'con.execute("PRAGMA cache_size = 1"); con.execute("CREATE TABLE ballast AS SELECT zeroblob(1000000)")'
    changed = f'{spill}; {AFTER_TOTAL}; con.execute("DROP TABLE ballast"); _reach(fault, "after-commit")'
    run = run_chaos(
        "--client",
        broken_copy(tmp_path, "client", AFTER_TOTAL, changed),
        "-k",
        "apply_event at after-commit",
        "--results",
        tmp_path,
    )
    database = Path(re.search(r"database: (.*), with chaos.db-journal\n", run.stdout)[1])
    journal = Path(f"{database}-journal")
    assert journal.stat().st_size > 0
    with closing(sqlite3.connect(database)) as con:
        assert (
            con.execute("SELECT count(*) - 1 FROM ledger").fetchall()
            == con.execute("SELECT last FROM checkpoint").fetchall()
        )
    assert not journal.exists()  # only this connection has rolled back


@pytest.mark.essential
def test_a_second_run_removes_a_stale_journal_but_no_copy_of_the_user(tmp_path):
    file = broken_copy(tmp_path, "worker", AFTER_CLAIM, "pass")
    arguments = ["--worker", file, "-k", "after-claim", "--seed", 0, "--results", tmp_path]
    directory = Path(re.search(r"database: (.*)", run_chaos(*arguments).stdout)[1]).parent
    (directory / "chaos.db-journal").touch()
    (directory / "chaos.db.bak").touch()
    run_chaos(*arguments)
    assert sorted(each.name for each in directory.iterdir()) == ["chaos.db", "chaos.db.bak"]


def test_a_failure_is_reported_even_if_its_database_cannot_be_kept(tmp_path):
    file = broken_copy(tmp_path, "worker", AFTER_CLAIM, "pass")
    run = run_chaos("--worker", file, "-k", "after-claim", "--results", file)
    assert (run.returncode, rows(run.stdout, "FAIL")) == (1, ["SIGKILL claim at after-claim"])
    assert "cannot keep the database: " in run.stdout


def test_a_solution_may_import_a_module_next_to_it(tmp_path):
    (tmp_path / "my_queue.py").write_text((ROOT / "worker.py").read_text())
    (tmp_path / "mine.py").write_text("from my_queue import *")
    assert run_chaos("--worker", tmp_path / "mine.py", "-k", "after sending").returncode == 0


def test_a_call_that_hangs_fails(tmp_path, monkeypatch):
    target = Worker(broken_copy(tmp_path, "worker", AFTER_CLAIM, "os.read(os.pipe()[0], 1)"))
    with new_trial(target) as trial, trial.start_process() as process:
        trial.check_call(process, ENQUEUE)
        monkeypatch.setattr("chaos.process.TIMEOUT_S", 0.5)  # only now: a healthy call may be slow on a busy machine
        with pytest.raises(Failure, match=r"timed out after 0\.5 s"):
            process.call(ALICE_CLAIMS)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--worker", "missing.py"], "missing.py is not a file"),
        (["--worker", "README.md"], "SyntaxError"),
        (["--worker", "client.py"], "has no attribute 'open_queue'"),
        (["--rounds", "0"], "--rounds must be at least 1"),
        (["-k", "claim", "-k", "clam"], "no experiment has 'clam' in its name"),
        (["--seed", "x"], "invalid int value"),
    ],
)
def test_bad_input_exits_with_status_2(arguments, message):
    run = run_chaos(*arguments)
    assert (run.returncode, run.stdout) == (2, "")
    assert message in run.stderr


@pytest.mark.essential
def test_a_run_leaves_no_file_behind_but_its_results(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
    file = broken_copy(tmp_path, "client", AFTER_TOTAL, "pass")  # two rows pass, and two fail
    assert run_chaos("--client", file, "--rounds", 1, "--results", tmp_path / "results").returncode == 1
    assert sorted(tmp_path.iterdir()) == [file, tmp_path / "results"]
    assert len(list(tmp_path.glob("results/chaos/*"))) == 2


@pytest.mark.parametrize("stop_signal", [signal.SIGINT, signal.SIGTERM], ids=lambda number: number.name)
@pytest.mark.essential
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
