"""``fencepost judge`` as a user calls it, with each form of a history."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

LOG = """\
INFO  jepsen.util - 0	:invoke	:write	3
INFO  jepsen.util - 1	:invoke	:cas	[3 4]
INFO  jepsen.util - 0	:ok	:write	3
INFO  jepsen.util - 1	:ok	:cas	[3 4]
something else
INFO  jepsen.util - 2	:invoke	:cas	[3 5]
INFO  jepsen.util - 2	:fail	:cas	[3 5]
INFO  jepsen.util - 0	:invoke	:write	7
INFO  jepsen.util - 0	:info	:write	:timed-out
INFO  jepsen.util - 1	:invoke	:read	nil
INFO  jepsen.util - 1	:ok	:read	{}
"""
EDN = """\
{:process 0, :type :invoke, :f :append, :key "a", :value "x "}
{:process 1, :type :invoke, :f :get, :key "a", :value nil}
{:process 0, :type :ok, :f :append, :key "a", :value "x "}
{:process 1, :type :ok, :f :get, :key "a", :value "{}"}
"""
JSON = """\
{"process": 1, "type": "invoke", "f": "take", "value": "a", "time": 1}
{"process": 1, "type": "ok", "f": "take", "value": true, "time": 2}
{"process": 1, "type": "invoke", "f": "take", "value": "a", "time": 3}
{"process": 1, "type": "ok", "f": "take", "value": {}, "time": 4}
"""
WRITE_1 = """\
{"process": 0, "type": "invoke", "f": "write", "value": 1}
{"process": 0, "type": "ok", "f": "write", "value": 1}
"""
JEPSEN = """\
[#jepsen.history.Op{:index 0, :time 1767261600000000001, :process 0, :type :invoke, :f :write, :value [:k 1]}
 {:time 1767261600000000002, :process :nemesis, :type :info, :f :start, :value [:isolated {"n1" #{"n2" "n3"}}]}
 {:time 1767261600000000003, :process 0, :type :ok, :f :write,
  :value [:k 1]} ; a comment
 {:time 1767261600000000004, :process 1, :type :invoke, :f :cas, :value [:k [1 2]]}
 {:time 1767261600000000005, :process 1, :type :fail, :f :cas, :value [:k [1 2]], :error #error {:at [a.b$c "x" 7]}}
 {:time 1767261600000000006, :process 1, :type :invoke, :f :read, :value [:other nil]}
 {:time 1767261600000000007, :process 1, :type :ok, :f :read, :value [:other nil]}
 {:time 1767261600000000008, :process 1, :type :invoke, :f :read, :value [:k nil]}
 {:time 1767261600000000009, :process 1, :type :ok, :f :read, :value [:k {}]}]
"""
AS_PEOPLE_WRITE_JSON = """\ufeff[\r
{ "process": "a", "type": "invoke", "f": "write", "value": [1, {"x": "\u00e9"}], "time": "2026-01-01T10:00:00Z"},\r
{ "process": "a", "type": "ok", "f": "write", "time": "2026-01-01T10:00:01Z"},\r
{ "process": "a", "type": "invoke", "f": "read", "time": "2026-01-01T10:00:02Z"},\r
{ "process": "a", "type": "ok", "f": "read", "value": {}, "time": "2026-01-01T11:00:03+01:00"}\r
]"""
OWN = """
from fencepost import Model

class Inbox(Model):
    empty = ()
    def take(self, state, name):
        return (state, False) if name in state else ((*state, name), True)

MODEL = Inbox()
"""


def judge(folder: Path, text: str, *words: str) -> subprocess.CompletedProcess[str]:
    (folder / "history").write_text(text)
    (folder / "own.py").write_text(OWN)
    command = [sys.executable, "-m", "fencepost", "judge", "history", *words]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)  # noqa: S603


@pytest.mark.parametrize(
    ("text", "model", "right", "wrong"),
    [
        (LOG, "register", ("4", "7"), "5"),
        (EDN, "store", ("x ", ""), "y"),
        (JSON, "own.py", ("false",), "true"),
        (JEPSEN, "register", ("1",), "nil"),
        (AS_PEOPLE_WRITE_JSON, "register", ('[1, {"x": "\u00e9"}]',), "1"),
    ],
    ids=["log", "edn", "json", "jepsen", "json array"],
)
def test_each_form_is_read(text: str, model: str, right: tuple[str, ...], wrong: str, tmp_path: Path) -> None:
    for reply in right:
        done = judge(tmp_path, text.replace("{}", reply), "--model", model)
        assert (done.returncode, done.stderr) == (0, ""), reply
    done = judge(tmp_path, text.replace("{}", wrong), "--model", model)
    assert done.returncode == 1
    assert "no order explains the first " in done.stdout


@pytest.mark.parametrize(
    ("text", "words", "told"),
    [
        ("{:process 0", [], "line 1"),
        (JSON, [], "has no take"),
        (LOG, ["--model", "history"], "history"),
        ("{:process 0, :type :ok, :f :read, :value nil}", [], "line 1: process 0 completes a call that it has not"),
        ("{:process 0, :type :invoke, :f :read}\n" * 2, [], "line 2: process 0 invokes a call before"),
        ("{:process 0, :type :invoke}", [], "line 1: the event has no f"),
        (WRITE_1.replace('"ok"', '"timeout"'), [], "line 2: unknown type 'timeout'"),
        (WRITE_1.replace('"ok"', '"OK"'), [], "line 2: unknown type 'OK'"),
        (f"{WRITE_1}2026-01-01T10:00:00Z {WRITE_1}", [], "line 3: cannot read this event"),
        (f"[{WRITE_1}", [], "is the file truncated?"),
        (WRITE_1.replace('"ok"', '"ok", "time": 5'), [], "line 1: the event has no time"),
        (WRITE_1.replace('"f"', '"time": "noon", "f"'), [], "neither a number nor"),
        pytest.param("{:value " + "[" * 10**5, [], "more than 100 levels", id="deep EDN"),
        pytest.param('{"value": ' + "[" * 10**5, [], "more than 100 levels", id="deep JSON"),
        ("nothing", [], "holds no calls"),
    ],
)
def test_what_cannot_be_read_is_told(text: str, words: list[str], told: str, tmp_path: Path) -> None:
    done = judge(tmp_path, text, *words)
    assert (done.returncode, done.stderr) == (2, "")
    assert told in done.stdout
    assert done.stdout.count("\n") == 1


def test_what_is_left_out_is_counted(tmp_path):
    nemesis = "INFO  jepsen.util - :nemesis\t:info\t:start\tCut off {:n1 #{:n2}}\n"
    done = judge(tmp_path, LOG.replace("{}", "4") + nemesis)
    assert done.stdout == "ignored 1 event of the nemesis\nskipped 1 line without an event: 5\n5 calls: valid\n"


def test_each_key_of_a_store_is_a_part_of_its_own(tmp_path):
    done = judge(tmp_path, EDN.replace("{}", "x ") + EDN.replace("{}", "").replace('"a"', '"b"'), "--model", "store")
    assert done.stdout == "4 calls in 2 parts: valid\n"


def test_a_search_that_cannot_finish_ends_in_unknown(tmp_path):
    writes = [
        f"{{:process {number}, :type :{kind}, :f :write, :value {number}}}"
        for kind in ("invoke", "ok")
        for number in range(60)
    ]
    read = ["{:process 0, :type :invoke, :f :read}", "{:process 0, :type :ok, :f :read, :value -1}"]
    done = judge(tmp_path, "\n".join([*writes, *read]), "--timeout", "0.2")
    assert (done.returncode, done.stdout.splitlines()[-1]) == (2, "61 calls: unknown")
    assert "timed out after 0.2 s" in done.stdout


def test_a_file_past_the_limit_is_refused(tmp_path):
    with (tmp_path / "large").open("wb") as file:
        file.truncate(2**30)
    command = [sys.executable, "-m", "fencepost", "judge", "large"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)  # noqa: S603
    assert (done.returncode, done.stdout) == (2, "fencepost: large: the file is larger than the limit of 256 MiB\n")
