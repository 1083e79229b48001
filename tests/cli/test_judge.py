"""``fencepost judge``, with each format of a history."""

import pytest

from tests.cli.errors import error_message
from tests.cli.helpers import fencepost

pytestmark = pytest.mark.slow

# In these histories, "{}" stands for the result of the last call.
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
HANDWRITTEN_JSON = """\ufeff[\r
{ "process": "a", "type": "invoke", "f": "write", "value": [1, {"x": "\u00e9"}], "time": "2026-01-01T10:00:00Z"},\r
{ "process": "a", "type": "ok", "f": "write", "time": "2026-01-01T10:00:01Z"},\r
{ "process": "a", "type": "invoke", "f": "read", "time": "2026-01-01T10:00:02Z"},\r
{ "process": "a", "type": "ok", "f": "read", "value": {}, "time": "2026-01-01T11:00:03+01:00"}\r
]"""
OWN_MODEL = """
from fencepost import Model

class Inbox(Model):
    empty = ()
    def take(self, state, name):
        return (state, False) if name in state else ((*state, name), True)

MODEL = Inbox()
"""


def judge(directory, history, *options):
    (directory / "history").write_text(history)
    (directory / "own.py").write_text(OWN_MODEL)
    return fencepost(directory, "judge", "history", *options)


@pytest.mark.parametrize(
    ("history", "model", "valid_results", "invalid_result"),
    [
        (LOG, "register", ("4", "7"), "5"),
        (EDN, "store", ("x ", ""), "y"),
        (JSON, "own.py", ("false",), "true"),
        (JEPSEN, "register", ("1",), "nil"),
        (HANDWRITTEN_JSON, "register", ('[1, {"x": "\u00e9"}]',), "1"),
    ],
    ids=["log", "edn", "json", "jepsen", "json array"],
)
def test_each_format_is_read(history, model, valid_results, invalid_result, tmp_path):
    for result in valid_results:
        process = judge(tmp_path, history.replace("{}", result), "--model", model)
        assert (process.returncode, process.stderr) == (0, ""), result
    process = judge(tmp_path, history.replace("{}", invalid_result), "--model", model)
    assert process.returncode == 1
    assert "no sequential order gives these results" in process.stdout


def test_a_counterexample_shows_the_times_and_the_outcome_of_each_call(tmp_path):
    assert judge(tmp_path, LOG.replace("{}", "5")).stdout.splitlines()[1:] == [
        "not linearizable after 5 calls: no sequential order gives these results",
        "  1-3  write(3) returned 3",
        "  2-4  cas(3, 4) returned (3, 4)",
        "  6-7  cas(3, 5) failed",
        "  8-  write(7) has no result",
        "  10-11  read() returned 5",
        "5 calls: invalid",
    ]


@pytest.mark.parametrize(
    ("history", "options", "message"),
    [
        ("{:process 0", [], "line 1: unexpected end of input inside a value"),
        (JSON, [], "line 1: the model has no operation 'take' (available: read, write, cas); choose another model"),
        (LOG, ["--model", "stor"], "unknown model 'stor' for --model; expected register, store, or the path of a .py"),
        ("{:process 0, :type :ok, :f :read, :value nil}", [], "line 1: process 0 completes a call that it never"),
        ("{:process 0, :type :invoke, :f :read}\n" * 2, [], "line 2: process 0 invokes a call while its call on"),
        ("{:process 0, :type :invoke}", [], "line 1: missing field 'f'"),
        (WRITE_1.replace('"ok"', '"timeout"'), [], "line 2: unknown event type 'timeout'"),
        (WRITE_1.replace('"ok"', '"OK"'), [], "line 2: unknown event type 'OK'"),
        (f"{WRITE_1}2026-01-01T10:00:00Z {WRITE_1}", [], "line 3: cannot parse this event"),
        (f"[{WRITE_1}", [], "is the file truncated?"),
        (WRITE_1.replace('"ok"', '"ok", "time": 5'), [], "line 1: missing field 'time'"),
        (WRITE_1.replace('"f"', '"time": "noon", "f"'), [], "invalid time 'noon'; expected a number or"),
        pytest.param("{:value " + "[" * 10**5, [], "more than 100 levels", id="deep EDN"),
        pytest.param('{"value": ' + "[" * 10**5, [], "more than 100 levels", id="deep JSON"),
        ("nothing", [], "no calls found"),
    ],
)
def test_unreadable_input_gets_one_line(history, options, message, tmp_path):
    assert message in error_message(judge(tmp_path, history, *options))


def test_ignored_events_and_lines_are_counted(tmp_path):
    nemesis = "INFO  jepsen.util - :nemesis\t:info\t:start\tCut off {:n1 #{:n2}}\n"
    process = judge(tmp_path, LOG.replace("{}", "4") + nemesis)
    assert process.stdout == "ignored 1 nemesis event\nskipped 1 line without an event (line 5)\n5 calls: valid\n"


def test_each_key_of_a_store_is_a_partition_of_its_own(tmp_path):
    process = judge(tmp_path, EDN.replace("{}", "x ") + EDN.replace("{}", "").replace('"a"', '"b"'), "--model", "store")
    assert process.stdout == "4 calls in 2 partitions: valid\n"


def test_a_search_that_cannot_finish_ends_in_unknown(tmp_path):
    writes = [
        f"{{:process {number}, :type :{kind}, :f :write, :value {number}}}"
        for kind in ("invoke", "ok")
        for number in range(60)
    ]
    read = ["{:process 0, :type :invoke, :f :read}", "{:process 0, :type :ok, :f :read, :value -1}"]
    process = judge(tmp_path, "\n".join([*writes, *read]), "--timeout", "0.2")
    assert (process.returncode, process.stdout.splitlines()[-1]) == (2, "61 calls: unknown")
    assert "timed out after 0.2 s" in process.stdout


def test_a_file_over_the_limit_is_rejected(tmp_path):
    with (tmp_path / "large").open("wb") as file:
        file.truncate(2**30)
    process = fencepost(tmp_path, "judge", "large")
    assert error_message(process) == "large: the file exceeds the limit of 256 MiB"
