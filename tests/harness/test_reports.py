"""Whatever fails in the harness, the report has a sentence, the calls, and what was expected."""

import re
import sys

import pytest

from tests.harness.project import edit, gate, paste, run, work_in_a_copy

pytestmark = pytest.mark.slow

AFTER_CLAIM = '_reach(fault, "after-claim")'
ENDLESS_QUERY = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"
HANGS = {
    "sleeping": "os.read(os.pipe()[0], 1)",
    "computing": "while True: pass",
    "in a statement": f"con.execute({ENDLESS_QUERY!r}).fetchall()",
}


@pytest.fixture(autouse=True)
def _work_in_a_copy(tmp_path, monkeypatch):
    work_in_a_copy(tmp_path, monkeypatch)
    edit("chaos/process.py", "TIMEOUT_S = 10.0", "TIMEOUT_S = 2.0")


def report_of(keyword):
    process = run(sys.executable, "-m", "pytest", "-n0", "-x", "-q", "-rN", "stateful_tests", "-k", keyword)
    assert process.returncode == 1
    assert len(process.stdout.splitlines()) < 25
    return process.stdout


@pytest.mark.parametrize(
    ("old", "new", "test", "parts"),
    [
        pytest.param(
            AFTER_CLAIM,
            f'{AFTER_CLAIM}; _reach(fault, "log")',
            "reaches_its_hooks and claim",
            [
                "claim() calls the hooks ['after-claim', 'log', 'after-commit'], ",
                "expected ['after-claim', 'after-commit']",
                "    # the file has Job(seq=1, id='a', ",
                '    claim(con, "v", ',
                "model/operations.py declares the hooks",
            ],
            id="an undeclared hook",
        ),
        pytest.param(
            "max_attempts: int = 3",
            "max_attempts: int = 4",
            "the_defaults",
            [
                "it is not true that the defaults are three attempts",
                '    enqueue(con, {"id": "a", "qty": 5}, 10, 60000)  # returns True',
                '  got (4, "pending", 1009), expected (3, "pending", 1009)',
            ],
            id="a plain assertion",
        ),
        pytest.param(
            "if cap_ms < base_ms:",
            "if False:",
            "the_cap_of",
            ["it is not true that the cap of a delay", "    retry_delay(1, 100, 99, 1)  # returns 99", "ValueError"],
            id="a missing error",
        ),
        pytest.param(
            "    def settle() -> str | bool:\n        row = _row(con, _HELD, held)\n",
            "    row = _row(con, _HELD, held)\n\n    def settle():\n",
            "its_rival and finish",
            ["finish() has a race condition", "a rival has run finish(con, ", "if its rival came first, they would"],
            id="a race",
        ),
        pytest.param(
            "    name = _file_name(path)\n    if not os.path.isfile",
            "    name = _file_name(path)\n    open(name).close()\n    if not os.path.isfile",
            "regular_file and pipe",
            ["run_file() hangs", '    run_file(path, "w", callback, callback, 1)  # hangs'],
            id="a hang",
        ),
    ],
)
def test_a_property_is_reported_with_its_calls(old, new, test, parts):
    edit("worker.py", old, new)
    report = report_of(test)
    assert [part for part in parts if part not in report] == []


@pytest.mark.parametrize("code", HANGS.values(), ids=HANGS)
def test_a_hang_in_a_sequence_is_reported_with_its_calls(code):
    edit("worker.py", AFTER_CLAIM, code)
    report = report_of("test_sequences and worker")
    assert "claim() hangs: it has not returned after 2 s" in report
    assert '    claim(con, "v", now_ms=0, lease_ms=5)  # hangs\n\nkeep as a regression test: ' in report


def test_a_hang_stops_the_harness_and_can_be_kept_as_a_test():
    edit("client.py", '_reach(fault, "after-total")', HANGS["sleeping"])
    process = gate("--client", "client.py", "-n1")
    assert process.returncode == 1
    assert "keep as a regression test" in process.stdout
    assert "\n1 failed in " in process.stdout
    assert "a call hangs" in run(sys.executable, "-m", "pytest", "-n0", "stateful_tests", "-k", "client").stdout


def test_the_program_under_test_cannot_control_the_terminal():
    edit("worker.py", AFTER_CLAIM, r'raise OSError("\x1b[2J")')
    report = report_of("test_sequences and worker")
    assert "\x1b" not in report
    assert r"\x1b[2J" in report


@pytest.mark.parametrize(
    ("file", "old", "note"),
    [
        (
            "stateful_tests/reports/regression_writer.py",
            "    target = failure.target\n",
            "cannot write a regression test: ",
        ),
        ("stateful_tests/reports/failures.py", "    error = raised.value\n", "cannot write a shorter report"),
    ],
)
def test_an_error_of_a_writer_does_not_hide_the_failure(file, old, note):
    edit("worker.py", '"token": token + 1', '"token": token + 2')
    edit(file, old, "    1 / 0\n")
    process = run(sys.executable, "-m", "pytest", "-n0", "-x", "stateful_tests/test_worker.py")
    assert process.returncode == 1
    assert 'claim()["token"] is 2, expected 1' in process.stdout
    assert note in process.stdout


def test_a_kept_test_prints_the_same_report_as_the_state_machine():
    edit("worker.py", '"token": token + 1', '"token": token + 2')
    first = report_of("test_sequences and worker")
    paste(first, "keep as a regression test")
    assert re.search(r"^claim\(\).*SQLite has: .*?\n", first, re.MULTILINE | re.DOTALL)[0] in report_of("regressions")
