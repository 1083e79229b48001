"""A timeline becomes a program on the library alone, in which each call is the body of its function."""

import pytest

from fencepost.model.base import Call, Raised, Ticket
from fencepost.model.history import Operation
from fencepost.reproducer.lines import printing_result
from fencepost.reproducer.writer import NO_CLIENT
from fencepost.target.functions import CloseStyle
from fencepost.timeline import Cancellation, CancelledCall, Leak, PendingCancellation, ProbesBegin, Remark

CHECK_FILE = '''
import asyncio
import shelve
from pathlib import PurePath

LIMIT = 3

def open(path):
    return shelve.open(path)

def put(q, job):
    """Put a job in."""
    q[str(LIMIT)] = job.encode()

def claim(q):
    item = q.get("3")
    return item and (item, item)

def ack(q, item):
    del q[item.name]

def look(q, name):
    if name in q:
        return 1
    return asyncio.run(helper(name))

async def helper(name):
    return PurePath(name).name
'''

ASYNC_CHECK_FILE = """
async def open(path):
    return await connect(path)

async def count(q):
    return await q.count()
"""


def test_calls_are_written_as_the_library_sees_them(writer_for):
    steps = [
        Operation(Call("put", ("a",)), None),
        Operation(Call("claim", ticket=Ticket(1)), "a"),
        Remark("another process:"),
        Operation(Call("ack", (Ticket(1),)), Raised("KeyError"), client=1),
        Operation(Call("wait", (5,)), None),
    ]
    assert writer_for(CHECK_FILE).program(steps) == [
        "import contextlib",
        "import time",
        "import shelve",
        "q = shelve.open('queue.db')",
        "q2 = shelve.open('queue.db')",
        "q[str(3)] = b'a'",
        "t1 = q.get('3')  # got 'a'",
        "# another process:",
        "with contextlib.suppress(Exception):",
        "    del q2[t1.name]  # raises KeyError",
        "time.sleep(5)",
    ]


def test_a_module_level_setting_and_a_final_call_without_the_handle_are_kept(writer_for):
    source = """
import os
open.note = 1
def names(q):
    os.chdir(q)
    return os.listdir()
"""
    lines = writer_for(CHECK_FILE + source).program([Operation(Call("names"), [])])
    assert "open.note = 1" in lines
    assert lines[-1] == "os.listdir()  # []"


def test_a_local_variable_in_an_f_string_is_not_mistaken_for_a_builtin(writer_for):
    source = """
def add(q, job):
    id = len(q)
    q[f'job {id}'] = f'{job}!'
"""
    lines = writer_for(CHECK_FILE + source).program([Operation(Call("add", ("a",)), None), Remark("and then")])
    assert lines[-2] == "q[f'job {id}'] = 'a!'"


def test_a_function_that_cannot_be_inlined_is_included_with_its_dependencies(writer_for):
    writer = writer_for(CHECK_FILE)
    look = Operation(Call("look", ("a",)), "a")
    lines = writer.program([look])
    assert "def look(q, name):" in lines
    assert "async def helper(name):" in lines
    assert "from pathlib import PurePath" in lines
    assert lines[-1] == "look(q, 'a')  # 'a'"
    assert writer.describe(look) == lines[-1]


def test_a_function_with_only_a_docstring_is_called(writer_for):
    writer = writer_for(CHECK_FILE + 'def flush(q):\n    """Do nothing."""\n')
    assert writer.program([Operation(Call("flush"), None), Remark("and then")])[-2] == "flush(q)"


def test_an_argument_that_is_no_literal_brings_its_import(writer_for):
    writer = writer_for(CHECK_FILE + "def find(q, key):\n    return q.get(key)\n")
    lines = writer.program([Operation(Call("find", (CloseStyle.NONE,)), 1)])
    assert "from fencepost.target.functions import CloseStyle" in lines
    assert lines[-1] == "q.get(CloseStyle.NONE)  # 1"


def test_lanes_give_the_client_of_each_step(writer_for):
    steps = [Remark("first:"), Operation(Call("claim"), 1, client=1)]
    assert writer_for(CHECK_FILE).lanes(steps) == [(NO_CLIENT, "first:"), (1, "item = q2.get('3')  # 1")]


@pytest.mark.parametrize(
    ("close_style", "last_line_of_main"),
    [
        (CloseStyle.NONE, "await q.count()  # 1"),
        (CloseStyle.PLAIN, "q.close()"),
        (CloseStyle.AWAITED, "await q.close()"),
    ],
)
def test_an_asynchronous_program_closes_its_handle_if_it_can(writer_for, close_style, last_line_of_main):
    lines = writer_for(ASYNC_CHECK_FILE, close_style=close_style).program([Operation(Call("count"), 1)])
    assert lines[-2].strip() == last_line_of_main
    assert lines[-1] == "asyncio.run(main())"


def test_asynchronous_probes_use_a_new_handle(writer_for):
    count = Operation(Call("count"), 1)
    lines = writer_for(ASYNC_CHECK_FILE).program([count, ProbesBegin(), count])
    assert "q.close() q = await connect('queue.db') # and now:" in " ".join(line.strip() for line in lines)


def test_a_leak_is_printed_after_the_handles_are_closed(writer_for):
    lines = writer_for(ASYNC_CHECK_FILE).program([Operation(Call("count"), 1), Leak.THREAD])
    assert [line.strip() for line in lines[-4:-1]] == [
        "q.close()",
        "await asyncio.sleep(0.5)",
        "print(*threading.enumerate())",
    ]


def test_a_cancelled_call_that_hangs_is_written_with_its_cancellation(writer_for):
    pending = PendingCancellation(CancelledCall(Call("count"), Cancellation((2, 3))))
    assert writer_for(ASYNC_CHECK_FILE).describe(pending).startswith("await cancelled(call, 2, 3")


def test_two_first_opens_run_at_the_same_time(writer_for, output_of):
    writer = writer_for("""
import threading
both = threading.Barrier(2)
def open(path): return both.wait(20)
def say(q): print(end=str(q))
def close(q): pass
""")
    lines = writer.program_for_first_opens(Operation(Call("say"), None), Operation(Call("say"), None, client=1))
    assert output_of(lines) in ("01", "10")


def test_names_from_a_star_import_are_available(writer_for, output_of):
    writer = writer_for("from math import *\ndef open(path): return 9\ndef root(q): return isqrt(q)\n")
    assert output_of(printing_result(writer.program([Operation(Call("root"), 3)]))) == "3\n"


def test_a_close_function_in_a_branch_that_did_not_run_is_ignored(writer_for):
    writer = writer_for(ASYNC_CHECK_FILE + "if False:\n    def close(q): q.shut_down()\n")
    assert writer.program([Operation(Call("count"), 1)])[-2].strip() == "q.close()"
