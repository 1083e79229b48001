"""The runner runs each reproducer before it reports it, and tells the truth about what happened."""

import os
import signal
import socket
import subprocess
import sys

import psutil
import pytest

from fencepost.base.notices import Topic
from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, RunnerContext, RunSettings, Status
from fencepost.sandbox.policy import Policy
from fencepost.storage.postgres.own_server import OwnPostgresServer
from fencepost.storage.redis.own_server import OwnRedisServer
from fencepost.storage.resources import Resources
from tests.check_files import COUNTERS, RACY, run_check, run_checks, write_check_file
from tests.cli.helpers import COMMAND, ROOT, gate
from tests.storage.guard.support import REDIS_DELETE

pytestmark = pytest.mark.slow

INTERLEAVE = Check("interleave", "short", seed=1)
REPLAY = Check("replay", "1-of-1", patience_s=1)

IN_REPRODUCER = """
import os, sys
def _in_reproducer(): return sys.argv[0].endswith("reproducer.py")
"""
"""Lets a check file behave differently in its reproducer, as if the code had been changed in between."""

ONE_CALL = """
from fencepost import Call, Model
class Once(Model):
    empty = 0
    def actions(self, state): return [] if state else [Call("add")]
    def add(self, state): return 1, 1
MODEL = Once()
def open(path): return path
def observe(path): return 0
"""
"""A check file that needs a function ``add``, which must return 1."""


def check_source(directory, source, check=REPLAY):
    return run_check(write_check_file(directory, IN_REPRODUCER + source), check)


def verdict_of(result):
    assert result.status is Status.FAILED, result
    return result.finding.reproduction, result.finding.reproduction_detail


def test_a_lost_update_is_confirmed(tmp_path):
    assert verdict_of(check_source(tmp_path, RACY, INTERLEAVE)) == (Reproduction.CONFIRMED, "")


@pytest.mark.parametrize(
    ("fix", "detail"),
    [
        (
            """con.execute("INSERT INTO t VALUES ('a', 1) ON CONFLICT (k) DO UPDATE SET n = n + 1")""",
            'it printed "actual: 2.0", whereas the check got 1.0',
        ),
        (
            # The concurrent call does not get through, so the final state is the same as with the bug.
            """con.execute("BEGIN IMMEDIATE"); _add(con, "a"); con.execute("COMMIT")""",
            'it never printed "B: add() returned"',
        ),
    ],
    ids=["one statement", "a lock"],
)
def test_a_lost_update_is_not_shown_by_fixed_code(fix, detail, tmp_path):
    source = f"{COUNTERS}def add(con):\n    if not _in_reproducer(): return _add(con, 'a')\n    {fix}\n"
    source = source.replace("isolation_level=None", "isolation_level=None, timeout=0")
    result = check_source(tmp_path, source, INTERLEAVE)
    assert verdict_of(result) == (Reproduction.NOT_SHOWN, detail)


@pytest.mark.parametrize(
    ("bug", "detail"),
    [
        ("return 2", 'it printed "actual: 1", whereas the check got 2'),
        ("return '1'", "it printed \"actual: 1\", whereas the check got '1'"),
        ("raise KeyError", "it finished, whereas the check raised KeyError"),
        ("raise SystemExit", "it finished, whereas the check exited early"),
        ("__import__('threading').Event().wait()", "it finished, whereas the check did not finish in time"),
    ],
    ids=["result", "string", "exception", "exit", "hang"],
)
def test_each_kind_of_outcome_is_compared(bug, detail, tmp_path):
    broken = check_source(tmp_path, f"{ONE_CALL}def add(shop):\n    {bug}\n")
    assert verdict_of(broken) == (Reproduction.CONFIRMED, "")
    fixed = check_source(tmp_path, f"{ONE_CALL}def add(shop):\n    if _in_reproducer(): return 1\n    {bug}\n")
    assert verdict_of(fixed) == (Reproduction.NOT_SHOWN, detail)
    assert fixed.finding.is_contradicted


@pytest.mark.parametrize(("in_reproducer", "status"), [("return 1", 2), ("return 3", 1), ("raise KeyError", 1)])
def test_a_finding_is_inconclusive_only_if_its_reproducer_behaves_correctly(in_reproducer, status, tmp_path):
    source = f"{IN_REPRODUCER}{ONE_CALL}def add(shop):\n    if _in_reproducer(): {in_reproducer}\n    return 2\n"
    check = f"{write_check_file(tmp_path, source)}::replay[1-of-12]"
    process = gate(tmp_path, check)
    assert process.returncode == status
    assert "error[wrong-result]" in process.stdout
    assert ("note: this is inconclusive" in process.stdout) == (status == 2)
    if status == 2:
        assert [gate(tmp_path, check, *options).returncode for options in (["--accept"], [])] == [0, 0]


NOTES = """
import dataclasses, json, pathlib, uuid
@dataclasses.dataclass
class Note:
    text: str
    id: str
def open(path): return pathlib.Path(path)
def notes(file): return [Note(*row) for row in json.loads(file.read_text())] if file.exists() else []
def add(file, text=("a", "b")):
    note = Note(_stored(text), uuid.uuid4().hex[:8])
    temporary = file.with_name(note.id)
    temporary.write_text(json.dumps([dataclasses.astuple(each) for each in [*notes(file), note]]))
    temporary.replace(file)
    return note
"""


def test_a_generated_id_is_no_difference(tmp_path):
    result = check_source(tmp_path, NOTES + "def _stored(text): return text\n", INTERLEAVE)
    assert verdict_of(result) == (Reproduction.CONFIRMED, "")
    assert result.finding.diagnostic.difference.actual == "[Note(text='a', id=some str)]"


def test_the_value_next_to_a_generated_id_is_compared(tmp_path):
    source = NOTES + "def _stored(text): return text.upper() if _in_reproducer() else text\n"
    reproduction, detail = verdict_of(check_source(tmp_path, source, INTERLEAVE))
    assert reproduction is Reproduction.NOT_SHOWN
    assert "returned Note(text='B', id=some str)\", whereas the check got Note(text='b', id=some str)" in detail


def test_the_same_exception_from_an_earlier_line_is_not_the_bug(tmp_path):
    source = f"{ONE_CALL}def add(shop): raise KeyError\ndef open(path):\n    if _in_reproducer(): raise KeyError\n"
    result = check_source(tmp_path, source + "    return path\n")
    assert verdict_of(result) == (Reproduction.NOT_SHOWN, "it raised KeyError before the last step")


def test_a_clause_of_a_contract_is_confirmed(tmp_path):
    solution = tmp_path / "my_client.py"
    solution.write_text((ROOT / "client.py").read_text().replace("seq > last + 1", "seq > last + 2"))
    for result in run_checks(solution, Check("clauses", "gap"), Check("replay", "1-of-12")):
        assert verdict_of(result) == (Reproduction.CONFIRMED, "")


def test_a_long_sleep_is_not_waited_for(tmp_path):
    source = ONE_CALL.replace('[] if state else [Call("add")]', '[Call("add") if state else Call("wait", (60,))]')
    source = source.replace("MODEL =", "    def wait(self, state, seconds): return 1, None\nMODEL =")
    source = source.replace("MODEL =", "    def view(self, state): return 0\nMODEL =")
    result = check_source(tmp_path, source + "def add(shop): return 2\n")
    assert verdict_of(result) == (Reproduction.NOT_RUN, "it has to sleep for 60 s")


def test_a_module_of_the_project_is_found_as_the_docstring_says(tmp_path, monkeypatch):
    (tmp_path / "app").mkdir()
    (tmp_path / "app" / "shop_library.py").write_text("def add(): return 2\n")
    monkeypatch.chdir(tmp_path)
    source = f"import shop_library{ONE_CALL}def add(shop): return shop_library.add()\n"
    result = check_source(tmp_path / "app", source)
    assert verdict_of(result) == (Reproduction.CONFIRMED, "")
    assert "Run it with PYTHONPATH=app from" in " ".join(result.reproducer)
    assert result.finding.python_path == ["app"]


@pytest.mark.essential
def test_effects_are_stubbed(tmp_path):
    mail = tmp_path / "mail"
    source = f"{ONE_CALL}def _send(): os.mkdir({str(mail)!r})\nEFFECTS = [_send]\ndef add(shop): return _send() or 2\n"
    assert verdict_of(check_source(tmp_path, source)) == (Reproduction.CONFIRMED, "")
    assert not mail.exists()


@pytest.mark.essential
def test_the_sandbox_refuses_a_connection_of_the_reproducer_without_losing_the_finding(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        connect = f"__import__('socket').create_connection({listener.getsockname()})"
        source = f"{ONE_CALL}def add(shop):\n    if _in_reproducer(): {connect}\n    return 2\n"
        reproduction, detail = verdict_of(check_source(tmp_path, source))
        listener.settimeout(0)
        with pytest.raises(BlockingIOError):
            listener.accept()
    assert reproduction is Reproduction.NOT_SHOWN
    assert "the sandbox stops code that connects to" in detail


def test_a_warning_of_the_reproducer_reaches_the_user(tmp_path):
    notices = []
    with socket.create_server(("127.0.0.1", 0)) as listener:
        host, port = listener.getsockname()
        send = f"__import__('socket').create_connection({(host, port)}).sendall({REDIS_DELETE!r})"
        source = f"{IN_REPRODUCER}{ONE_CALL}def add(shop):\n    if _in_reproducer(): {send}\n    return 2\n"
        context = RunnerContext(policy=Policy.of(f"{host}:{port}"), on_notice=notices.append)
        with Runner(write_check_file(tmp_path, source), None, context) as runner:
            assert verdict_of(runner.run(REPLAY)) == (Reproduction.CONFIRMED, "")
    assert [notice.topic for notice in notices if f":{port}" in notice.text] == [Topic.ADVICE]


def test_the_same_reproducer_runs_once_and_not_at_all_for_another_solution(tmp_path):
    runs = tmp_path / "runs"
    runs.mkdir()
    count = f"os.mkdir(f'{runs}/{{os.getpid()}}')"
    source = f"{IN_REPRODUCER}{ONE_CALL}def add(shop):\n    if _in_reproducer(): {count}\n    return 2\n"
    with Runner(write_check_file(tmp_path, source)) as runner:
        skipped = runner.run(Check("replay", "1-of-1", solution="mutant.py"))
        assert (verdict_of(skipped)[0], os.listdir(runs)) == (Reproduction.NOT_RUN, [])
        results = [runner.run(Check("replay", "1-of-1", seed=seed)) for seed in (1, 2)]
    assert [verdict_of(result)[0] for result in results] == [Reproduction.CONFIRMED] * 2
    assert len(os.listdir(runs)) == 1


POSTGRES_COUNTER = """
import psycopg
psycopg.connect(os.environ["DATABASE_URL"], autocommit=True).execute("CREATE TABLE t (n int)").connection.close()
def open(url): return psycopg.connect(url, autocommit=True)
def total(con): return con.execute("SELECT count(*) FROM t").fetchone()[0]
def add(con):
    con.execute("INSERT INTO t VALUES (1)")
    con.execute("INSERT INTO t VALUES (1)")
"""
REDIS_COUNTER = """
import redis
def open(url): return redis.Redis.from_url(url)
def total(client): return int(client.get("n") or 0)
def add(client): client.set("n", total(client) + 1)
"""


@pytest.mark.essential
@pytest.mark.parametrize(
    ("source", "variables"),
    [
        (RACY, {"DATABASE_URL": "postgresql://real.invalid/shop", "REDIS_URL": "redis://real.invalid/0"}),
        (REDIS_COUNTER, {"DATABASE_URL": "sqlite:///real.db", "PGHOST": "real.invalid"}),
        (POSTGRES_COUNTER, {"REDIS_URL": "redis://real.invalid/0", "PGSERVICE": "real"}),
    ],
    ids=["files", "redis", "postgresql"],
)
def test_a_reproducer_replaces_the_variables_that_the_guard_replaced(source, variables, tmp_path, monkeypatch):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    result = check_source(tmp_path, source, INTERLEAVE)
    assert verdict_of(result) == (Reproduction.CONFIRMED, "")

    redirection = [line for line in result.reproducer if line.startswith(("URL = ", "os.environ"))]
    program = ["import os, tempfile, urllib.parse", *redirection, "print(*os.environ.values())"]
    environment = variables | {"TMPDIR": str(tmp_path)}
    values = subprocess.check_output([sys.executable, "-c", "\n".join(program)], env=environment, text=True)  # noqa: S603 - our own program
    assert set(values.split()).isdisjoint(variables.values())


@pytest.mark.essential
def test_a_borrowed_postgresql_server_is_left_as_it_was(tmp_path):
    with Resources() as resources:
        server = OwnPostgresServer(resources)
        path = write_check_file(tmp_path, IN_REPRODUCER + POSTGRES_COUNTER)
        result = run_check(path, INTERLEAVE, RunSettings(database=server.url.text))
        with server.connect() as connection:
            databases = connection.execute("SELECT datname FROM pg_database WHERE NOT datistemplate").fetchall()
    assert verdict_of(result) == (Reproduction.CONFIRMED, "")
    assert 'URL = "postgresql:///fencepost_reproducer"' in result.reproducer
    assert databases == [("postgres",)]


def test_a_reproducer_does_not_wait_forever_for_a_lock_of_postgresql(tmp_path):
    source = """
import psycopg
def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS n")
    return con
def add(con):
    con.execute("BEGIN; UPDATE t SET n = n + 1")
    return con.execute("COMMIT; SELECT 1") and con.execute("TABLE t").fetchone()
"""
    result = check_source(tmp_path, source, Check("interrupt", "add", seed=1))
    assert result.finding.diagnostic.kind is Kind.LOCK_NOT_RELEASED
    assert verdict_of(result) == (Reproduction.CONFIRMED, "")


@pytest.mark.parametrize("flushes", [False, True])
@pytest.mark.essential
def test_a_reproducer_is_confined_to_a_borrowed_redis_database(flushes, tmp_path):
    source = REDIS_COUNTER
    if flushes:
        source += "def open(url):\n    client = redis.Redis.from_url(url)\n"
        source += "    if _in_reproducer(): client.flushall()\n    return client\n"
    with Resources() as resources:
        server = OwnRedisServer(tmp_path / "server", resources)
        path = write_check_file(tmp_path, IN_REPRODUCER + source)
        reproduction, detail = verdict_of(run_check(path, INTERLEAVE, RunSettings(database=server.url.text)))
        assert b"cmdstat_flushall" not in server.admin.execute("INFO", "commandstats")
        assert b"keys=" not in server.admin.execute("INFO", "keyspace")
    assert reproduction is (Reproduction.NOT_SHOWN if flushes else Reproduction.CONFIRMED)
    assert ("refused FLUSHALL" in detail) == flushes


@pytest.mark.essential
def test_ctrl_c_during_a_reproducer_leaves_nothing_behind(tmp_path):
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    source = f"""{IN_REPRODUCER}{ONE_CALL}
import pathlib, time
def add(shop):
    if _in_reproducer():
        pathlib.Path({str(pipe)!r}).write_text(f"{{os.getpid()}} {{os.getcwd()}}")
        time.sleep(100)
    return 2
"""
    write_check_file(tmp_path, source)
    command = [*COMMAND, "gate", "mine.py", "-k", "replay", "-n", "1"]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as gate:  # noqa: S603 - our own command
        pid, directory = pipe.read_text().split()
        gate.send_signal(signal.SIGINT)
        output, _ = gate.communicate(timeout=30)
    assert "Traceback" not in output
    assert not psutil.pid_exists(int(pid))
    assert not os.path.exists(directory)


def test_a_reproducer_that_prints_a_number_from_the_clock_gets_the_time_of_the_check(tmp_path):
    result = check_source(tmp_path, ONE_CALL + "import time\ndef add(path): return int(time.time() // 3600)\n")
    assert (result.status, result.finding.reproduction) == (Status.FAILED, Reproduction.CONFIRMED)
