"""Golden results: for the same files and the same seed, the command prints what it printed when they were recorded.

These tests import nothing from Fencepost, so they do not depend on its internal structure. Each case runs
``python -m fencepost`` in a copy of ``corpus/``, and compares a transcript with ``expected/CASE.txt``. The transcript
includes the counters of passing checks, because they change as soon as random choices are drawn in another order.

The files in ``corpus/`` repeat each other and the examples on purpose. Their lines appear in the transcripts, so each
must stay as it is when another one is edited.

After a deliberate change of behavior, record again, and read ``git diff`` before you commit::

    FENCEPOST_RECORD_GOLDEN=1 python -m pytest tests/golden

Whatever depends on timing is left out: seconds, progress, and all but the verdicts of checks that race real processes.
So is the source of standalone reproducers, which contains Fencepost's own; what they print is compared instead.
"""

import difflib
import html
import json
import os
import re
import shutil
import subprocess
import sys
import xml.etree.ElementTree as ET
from dataclasses import dataclass, field

import pytest

from tests.golden.support import HERE, RECORD
from tests.progress import PROGRESS_LINE

ROOT = HERE.parents[1]
RESULTS = "fencepost-results"
FOREIGN_VARIABLES = ("FENCEPOST_", "GITHUB_", "PYTEST_", "FORCE_COLOR", "PY_COLORS")
NORMALIZED = {
    r" +\d+\.\d s\b": "  _ s",
    r"(127\.0\.0\.1|localhost):\d+": r"\1:PORT",
    r"(SQLite's integrity check reports: )[^\"\n]*": r"\1...",  # each version of SQLite has its own words
}

pytestmark = pytest.mark.timeout(600)


class Session:
    """Runs commands in a copy of the corpus, and keeps a transcript of them."""

    def __init__(self, directory):
        self.directory = directory
        self.sections = []
        shutil.copytree(HERE / "corpus", directory, ignore=shutil.ignore_patterns("__pycache__"))
        for name in ("worker.py", "client.py"):
            shutil.copy(ROOT / name, directory)

    def python(self, *arguments, directory=None):
        environment = {name: value for name, value in os.environ.items() if not name.startswith(FOREIGN_VARIABLES)}
        return subprocess.run(  # noqa: S603 - our own command
            [sys.executable, *arguments],
            cwd=directory or self.directory,
            env=environment | {"COLUMNS": "80", "NO_COLOR": "1"},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )

    def fencepost(self, *arguments, shown=lambda output: output):
        done = self.python("-m", "fencepost", *arguments)
        output = shown(PROGRESS_LINE.sub("", done.stdout))
        errors = f"stderr:\n{done.stderr}" if done.stderr else ""
        self.note(f"fencepost {' '.join(arguments)}", f"exit status {done.returncode}\n{output}{errors}")

    def result(self, name):
        return (self.directory / RESULTS / name).read_text()

    def note(self, title, text):
        self.sections.append(f"=== {title}\n{text.rstrip()}\n")

    def transcript(self):
        text = "\n".join(self.sections).replace(str(self.directory), "DIRECTORY")
        for pattern, replacement in NORMALIZED.items():
            text = re.sub(pattern, replacement, text)
        return "".join(f"{line.rstrip()}\n" for line in text.splitlines())


@dataclass
class Gate:
    """One run of the gate. ``checks`` maps each file to its checks, with commas between them."""

    checks: dict[str, str]
    effort: float = 0.1
    edits: dict[str, tuple[str, str]] = field(default_factory=dict)
    run_reproducers: bool = False
    only_verdicts: bool = False

    def __call__(self, session):
        for name, (old, new) in self.edits.items():
            text = (session.directory / name).read_text()
            assert old in text, f"{name} no longer has the text that this case breaks"
            (session.directory / name).write_text(text.replace(old, new))
        names = [
            f"{file}::{check}" if check else file for file, some in self.checks.items() for check in some.split(", ")
        ]
        arguments = ["gate", *names, "--seed", "1", "--effort", str(self.effort), "-n", "1"]
        if self.only_verdicts:
            session.fencepost(*arguments, shown=lambda output: "".join(output.strip().splitlines()[-1:]))
            session.note("verdict.json", as_json(only_verdicts(json.loads(session.result("verdict.json")))))
            return
        session.fencepost(*arguments)
        verdict = json.loads(session.result("verdict.json"))
        session.note("verdict.json", as_json(without(verdict, {"seconds", "program", "script"})))
        for test in ET.fromstring(session.result("junit.xml")).iter("testcase"):  # noqa: S314 - our own file
            for outcome in test:
                session.note(
                    f"junit.xml: {test.get('classname')}::{test.get('name')} {outcome.tag}", outcome_text(outcome)
                )
        for number, failure in enumerate(verdict["failures"] if self.run_reproducers else []):
            run_reproducer(session, failure, session.directory / f"program-{number}")


def outcome_text(outcome):
    return outcome.get("message") if outcome.tag == "skipped" else outcome.text or ""


def without(value, names):
    if isinstance(value, dict):
        return {name: without(each, names) for name, each in value.items() if name not in names}
    return [without(each, names) for each in value] if isinstance(value, list) else value


def only_verdicts(verdict):
    """What does not depend on how real processes happen to meet."""
    techniques = [
        {name: each[name] for name in ("file", "technique", "verdict", "checks", "failures")}
        | {"did": sorted(each["did"])}
        for each in verdict["techniques"]
    ]
    return {"verdict": verdict["verdict"], "failed": verdict["failed"], "techniques": techniques}


def as_json(value):
    return json.dumps(value, indent=1, ensure_ascii=False)


def run_reproducer(session, failure, directory):
    if not failure["program"]:
        return
    directory.mkdir()
    shutil.copy(session.directory / failure["file"], directory)
    shutil.copy(session.directory / "settings.py", directory)
    (directory / "program.py").write_text("\n".join(failure["program"]))
    done = session.python("program.py", directory=directory)
    last_error = "".join(f"stderr: {line}" for line in done.stderr.splitlines()[-1:])
    session.note(f"the reproducer of {failure['test']}", f"exit status {done.returncode}\n{done.stdout}{last_error}")


def cli_help(session):
    """Only the words: where argparse breaks a line depends on the version of Python."""
    for command in ("", "gate", "replay", "try", "explore", "chaos", "bench", "judge"):
        session.fencepost(*command.split(), "--help", shown=unwrapped)


def unwrapped(output):
    return "".join(f"{' '.join(entry.split())}\n" for entry in re.split(r"\n(?! {5})", output))


def cli_collect(session):
    files = "inbox lease_queue check_settings transfer counter_locked tags_versions redis_list asyncpg_two_commits"
    names = [f"{name}.py" for name in [*files.split(), "worker_marks", "worker", "client"]]
    session.fencepost("gate", *names, "--collect-only", "-v", "--seed", "1", "-n", "1", shown=check_names)


def check_names(output):
    return "".join(line for line in output.splitlines(keepends=True) if "::" in line)


def cli_reports(session):
    Gate({"check_settings.py": "answers[all], interleave[short]", "inbox_two_commits.py": "kill[short]"})(session)
    session.note("summary.md", session.result("summary.md"))
    page = re.sub(r"<style>.*?</style>|<pre\b.*?</pre>", "...", session.result("report.html"), flags=re.DOTALL)
    page = re.sub(r"<td[^>]*>\d+\.\d+ s</td>", "<td>_ s</td>", page)
    lines = (" ".join(line.split()) for line in html.unescape(re.sub(r"<[^>]*>", " ", page)).splitlines())
    session.note("report.html", "\n".join(filter(None, lines)))
    session.fencepost("replay", "-n", "1")


def cli_explore(session):
    for file in ("inbox.py", "tags.py"):
        session.fencepost("explore", file)


def cli_try(session):
    (session.directory / "check_settings.py").unlink()
    session.fencepost("try", "settings:Settings")
    session.note("check_settings.py", (session.directory / "check_settings.py").read_text())


def cli_judge(session):
    for history in ("linearizable.edn", "stale_read.edn"):
        session.fencepost("judge", history)


SHORT = "blocked[short], interleave[short], interrupt[short], kill[short]"
CASES = {
    "sqlite-right": Gate(
        {"inbox.py": f"replay[1-of-12], programs[1], {SHORT}, kill[open], power_cut[1], syscalls[take]"}
    ),
    "sqlite-lease_queue": Gate(
        {
            "lease_queue.py": "replay[1-of-12], programs[1], blocked[ack], interleave[claim], kill[nack]",
            "lease_queue_stale_ack.py": "replay[1-of-12]",
        },
        run_reproducers=True,
    ),
    "sqlite-replay": Gate(
        {
            "inbox_always_new.py": "replay[1-of-12], replay[2-of-12], replay[3-of-12]",
            "inbox_exclusive.py": "programs[1]",
        },
        0.3,
        run_reproducers=True,
    ),
    "sqlite-blocked": Gate({"inbox_swallows_commit.py": "blocked[short]", "inbox_busy.py": "blocked[short]"}),
    "sqlite-interrupt": Gate({"inbox_no_rollback.py": "interrupt[short]"}),
    "sqlite-interleave": Gate(
        {"inbox_looks_first.py": "interleave[short]", "inbox_lock_by_hand.py": "interleave[take]"},
        1,
        run_reproducers=True,
    ),
    "sqlite-kill": Gate({"inbox_two_commits.py": "kill[short], kill[take]"}, run_reproducers=True),
    "sqlite-disk": Gate({"inbox_unsynced.py": "power_cut[1]", "inbox_swallows_errors.py": "syscalls[short]"}, 0.3),
    "sqlite-no_model": Gate(
        {"tags.py": f"answers[all], {SHORT}", "tags_changed.py": "answers[all]", "tags_versions.py": "versions[1]"}
    ),
    "sqlite-threads": Gate(
        {
            "counter_locked.py": "threads[short], threads[add]",
            "counter_unlocked.py": "threads[short]",
        },
        run_reproducers=True,
    ),
    "sqlite-crowd": Gate({"inbox.py": "crowd[1]"}, only_verdicts=True),
    "files-right": Gate({"settings_atomic.py": f"answers[all], {SHORT}, power_cut[1]"}),
    "files-calls": Gate({"settings_atomic.py": "interleave[set], interrupt[set], kill[set], syscalls[set]"}),
    "files-wrong": Gate(
        {"check_settings.py": "interleave[short], interrupt[set], kill[set]"}, 0.3, run_reproducers=True
    ),
    "files-disk": Gate({"check_settings.py": "power_cut[1], syscalls[set]"}, 0.3),
    "files-forks": Gate(
        {"notes.py": "forks[add], forks[all]", "notes_closed_by_copy.py": "forks[add]"}, 0.3, run_reproducers=True
    ),
    "async-right": Gate(
        {"transfer.py": "replay[1-of-12], cancel[short], interleave[short], kill[short], blocked[tasks cancelled]"}
    ),
    "async-cancel": Gate({"transfer_no_rollback.py": "cancel[short]", "transfer_two_commits.py": "cancel[short]"}, 1),
    "postgres-right": Gate(
        {
            "postgres_queue.py": "replay[1-of-12], interleave[short]",
            "postgres_counter.py": "blocked[short], interrupt[short], kill[short], server[add]",
        }
    ),
    "postgres-wrong": Gate({"postgres_two_commits.py": "interleave[move], interrupt[move], kill[move], server[move]"}),
    "postgres-async": Gate({"asyncpg_two_commits.py": "answers[all], cancel[move], kill[move]"}),
    "redis-right": Gate(
        {"redis_list.py": "answers[all], blocked[short], interleave[short], kill[short], server[give_back]"}
    ),
    # How often the client reads from its socket, and so the number of interrupts, depends on timing.
    "redis-interrupt": Gate({"redis_list.py": "interrupt[short]"}, only_verdicts=True),
    "redis-wrong": Gate(
        {
            "redis_list_two_commands.py": "blocked[give_back], interleave[give_back], kill[give_back]",
            "redis_retries.py": "server[put]",
            "redis_late_answer.py": "cancel[short]",
        },
        0.5,
    ),
    "worker-whole": Gate(
        {"worker_marks.py": "stopped[the start of job a #1], killed[the start of job a #1], held_up[did a #1]"},
        only_verdicts=True,
    ),
    "exercise-right": Gate(
        {
            "worker.py": "clauses[claim], clauses[lease-end-1], replay[1-of-12], kill[short], tidy[claim]",
            "client.py": "clauses[gap], replay[1-of-12], interleave[short], kill[short], tidy[import]",
        }
    ),
    "exercise-wrong": Gate(
        {
            "worker.py": "clauses[lease-end-1], replay[1-of-12]",
            "client.py": "clauses[gap], replay[1-of-12]",
        },
        edits={"worker.py": ("AND :now_ms < lease_until", ""), "client.py": ("seq > last + 1", "seq > last + 2")},
    ),
    "exercise-untidy": Gate(
        {"client.py": "tidy[import]"}, edits={"client.py": ("\nimport sqlite3\n", "\nimport sqlite3\nprint('hello')\n")}
    ),
    "unjudged-files": Gate({"no_open.py": "", "import_fails.py": ""}),
    "unjudged-exit": Gate({"tags_exits.py": "answers[all]"}),
    "sqlite-exit": Gate(
        {"inbox.py": "replay[1-of-12]"},
        edits={"inbox.py": ("    return row is not None", "    __import__('os')._exit(3)")},
    ),
    "cli-help": cli_help,
    "cli-collect": cli_collect,
    "cli-reports": cli_reports,
    "cli-explore": cli_explore,
    "cli-try": cli_try,
    "cli-judge": cli_judge,
}
NEED_STRACE = {"sqlite-right", "sqlite-disk", "files-right", "files-calls", "files-disk"}


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_golden(case, tmp_path):
    if case in NEED_STRACE and not shutil.which("strace"):
        pytest.skip("strace is not installed")
    session = Session(tmp_path.resolve() / "project")
    CASES[case](session)
    file, actual = HERE / "expected" / f"{case}.txt", session.transcript()
    if RECORD:
        file.write_text(actual)
    if actual != (expected := file.read_text()):
        lines = difflib.unified_diff(expected.splitlines(), actual.splitlines(), file.name, "now", lineterm="")
        pytest.fail("\n".join(lines), pytrace=False)
