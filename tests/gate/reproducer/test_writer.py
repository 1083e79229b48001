"""A timeline becomes an ordinary program on the code under test."""

import textwrap

import pytest

from fencepost.findings.formatting import formatted
from fencepost.gate.reproducer.expectation import Ending
from fencepost.gate.target.functions import CloseStyle
from fencepost.gate.violations.faults import Killed
from fencepost.gate.violations.problems import CallHangs, OpenFailed, ResourceLeaked, WrongState
from fencepost.gate.violations.timeline import (
    Cancellation,
    CancelledCall,
    FaultEvent,
    Leak,
    PendingCancellation,
    ProbesBegin,
    Remark,
)
from fencepost.gate.violations.violation import FirstOpens, Listing, OpenOnly
from fencepost.model.base import Call, Raised, Ticket
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.program import network
from fencepost.storage.base import ReproducerTools

CHECK_FILE = '''
import shelve
import asyncio
from pathlib import PurePath

LIMIT = 3

def open(path):
    return shelve.open(path)

def put(shop, job):
    """Put a job in."""
    shop[str(LIMIT)] = job.encode()

def claim(shop):
    item = shop.get("3")
    return item and (item, item)

def ack(shop, item):
    del shop[item.name]

def look(shop, name):
    if name in shop:
        return 1
    return asyncio.run(helper(name))

async def helper(name):
    return PurePath(name).name
'''

ASYNC_CHECK_FILE = """
async def open(path):
    return await connect(path)

async def count(shop):
    return await shop.count()
"""

LIST = "def open(path): return [1, 2]\n"
SIZE = Operation(Call("size"), 2)
COUNT = Operation(Call("count"), 1)


def code_of(draft):
    """Return the lines of a draft without their indentation, and without the blank ones."""
    return [line.strip() for line in draft.lines if line]


def contains_block(draft, *block):
    lines = code_of(draft)
    return any(tuple(lines[start : start + len(block)]) == block for start in range(len(lines)))


def test_a_whole_reproducer(write):
    steps = [
        Operation(Call("put", ("a",)), None),
        Operation(Call("claim", ticket=Ticket(1)), "a"),
        Operation(Call("ack", (Ticket(1),)), Raised("KeyError"), client=1),
        Operation(Call("wait", (5,)), None),
        Operation(Call("claim"), None),
    ]
    expected = """\
        import os
        import shelve
        import tempfile
        import time


        def claim(shop):
            item = shop.get("3")
            return item and (item, item)


        def main():
            os.chdir(tempfile.mkdtemp())
            path = os.path.abspath("shop.db")

            shop_a = shelve.open(path)
            shop_a[str(3)] = b"a"
            result, t1 = claim(shop_a)  # 'a'
            shop_b = shelve.open(path)
            try:
                del shop_b[t1.name]  # raises KeyError
            except Exception as error:
                print("ack() raised", repr(error))
            else:
                print("ack() raised no exception")
            time.sleep(5)
            print("expected: 0")
            print("actual:  ", claim(shop_a))  # None


        if __name__ == "__main__":
            main()"""
    draft = write(CHECK_FILE, steps)
    assert "\n".join(formatted(draft.lines)) == textwrap.dedent(expected)
    assert draft.sleep_s == 5


# Calls


def test_a_function_that_cannot_be_inlined_is_included_with_its_dependencies(write, output_of):
    assert output_of(write(CHECK_FILE, [Operation(Call("look", ("x/a",)), "a")]).lines) == [
        "expected: 0",
        "actual: 'a'",
    ]


def test_the_result_of_a_body_of_several_statements_is_its_return_value(write, output_of):
    draft = write(LIST + "L = []\ndef size(shop):\n    L[:] = [7]\n    return L\n", [Operation(Call("size"), [7])])
    assert "print('actual:  ', size(shop))  # [7]" in code_of(draft)
    assert output_of(draft.lines)[-1] == "actual: [7]"


def test_a_wrong_none_is_not_mistaken_for_the_value_of_the_body(write, output_of):
    draft = write(LIST + "def take(shop): shop.pop()\n", [Operation(Call("take"), None)])
    assert output_of(draft.lines)[-1] == "actual: None"


def test_a_function_with_only_a_docstring_is_called(write):
    draft = write(LIST + 'def flush(shop):\n    """Do nothing."""\n', [Operation(Call("flush"), None)] * 2)
    assert "flush(shop)" in code_of(draft)


def test_a_variable_in_an_f_string_is_not_mistaken_for_a_builtin(write, output_of):
    source = LIST + "def names(shop, job): return [f'{job}{id}' for id in shop]\n"
    assert output_of(write(source, [Operation(Call("names", ("a",)), [])]).lines)[-1] == "actual: ['a1', 'a2']"


def test_an_argument_that_is_no_literal_brings_its_import(write):
    draft = write(LIST + "def find(shop, key): return shop.index(key)\n", [Operation(Call("find", (Ending.HANGS,)), 1)])
    assert "from fencepost.gate.reproducer.expectation import Ending" in draft.lines
    assert "print('actual:  ', shop.index(Ending.HANGS))  # 1" in code_of(draft)


# Names


@pytest.mark.parametrize(
    ("source", "handle"),
    [
        ("def size(cart): return len(cart)\ndef add(cart): pass\ndef peek(other): pass", "cart"),
        ("def size(_): return 2", "shop"),
        ("import json\ndef size(json): return len(json)", "json_handle"),
        ("def size(size): return len(size)", "size_handle"),
        ("def size(list): return len(list)", "list_handle"),
        ("def size(path): return len(path)", "path"),
        ("def size(main): return len(main)", "main"),
        ("def size(cart): return len(cart)\ndef two(shop): return [shop for cart in 'ab']", "cart_handle"),
    ],
)
def test_the_handle_is_named_as_in_the_check_file_unless_that_name_is_taken(source, handle, write, output_of):
    draft = write(LIST + source, [SIZE])
    assert f"{handle} = [1, 2]" in code_of(draft)
    assert output_of(draft.lines)[-1] == "actual: 2"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["print", "repr", "os", "killed", "main", "path", "itertools", "in_a_copy"])
def test_an_operation_may_have_a_name_that_the_reproducer_or_its_runtime_uses(name, write, output_of):
    source = LIST + f"def {name}(shop):\n    size = len(shop)\n    return size\n"
    steps = [FaultEvent(Killed(1), Operation(Call(name), INDETERMINATE)), Operation(Call(name), 2)]
    assert output_of(write(source, steps).lines) == ["expected: 0", "actual: 2"]


def test_an_import_may_hide_a_module_that_the_reproducer_uses(write, output_of):
    source = "from time import time\n" + LIST + "def size(shop): return int(time() > 0)\n"
    assert output_of(write(source, [Operation(Call("wait", (0,)), None), SIZE]).lines)[-1] == "actual: 1"


def test_renaming_a_function_leaves_parameters_and_attributes_of_that_name_alone(write, output_of):
    source = """
class Row:
    id = 5
def _double(id): return 2 * id
def id(shop):
    row = Row()
    return _double(id=row.id)
"""
    assert output_of(write(LIST + source, [Operation(Call("id"), 10)]).lines)[-1] == "actual: 10"


# What the check file does on import


def test_names_from_a_star_import_are_available(write, output_of):
    source = "from math import *\ndef open(path): return 9\ndef size(shop): return isqrt(shop)\n"
    assert output_of(write(source, [SIZE]).lines)[-1] == "actual: 3"


def test_the_setup_of_the_check_file_is_kept_in_order_and_its_main_block_is_not(write):
    source = """
import string
string.note = 1
repr("configure")
from pytest import approx
if __name__ == "__main__":
    repr("main block")
def size(shop): return approx(2)
"""
    draft = write(LIST + source, [SIZE])
    assert contains_block(draft, "string.note = 1", "repr('configure')", "from pytest import approx", "def main():")


@pytest.mark.parametrize(
    "setup",
    [
        "_ = os.environ.pop('SHOP_MODE')",
        "del os.environ['SHOP_MODE']",
        "os.environ['SHOP_MODE']: str = 'sandbox'",
        "import shop_sandbox",
        "from shop_sandbox import os as unused",
        "try:\n    import shop_sandbox\nexcept ImportError:\n    pass",
    ],
)
def test_setup_precedes_the_import_that_it_configures(setup, write, output_of, tmp_path, monkeypatch):
    (tmp_path / "shop_sandbox.py").write_text("import os\nos.environ['SHOP_MODE'] = 'sandbox'\n")
    (tmp_path / "shop_app.py").write_text("import os\nIS_LIVE = os.environ.get('SHOP_MODE') == 'live'\n")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("SHOP_MODE", "live")
    source = f"import os\n{setup}\nimport shop_app\n{LIST}def size(shop): return shop_app.IS_LIVE\n"
    draft = write(source, [FaultEvent(Killed(1), Operation(Call("size"), INDETERMINATE)), SIZE])
    monkeypatch.setenv("SHOP_MODE", "live")
    assert output_of(draft.lines)[-1] == "actual: False"


def test_every_definition_of_a_name_is_kept(write, output_of):
    source = LIST + "DB = [1]\nif not DB:\n    DB = [2]\ndef size(shop): return DB\n"
    assert output_of(write(source, [SIZE]).lines)[-1] == "actual: [1]"


SIZES_OF_TWO = {
    "annotations of a nested function": """
        def size(shop):
            def parse(text: str) -> int: pass
            return parse.__annotations__["return"]("2")
    """,
    "postponed annotations": """
        from __future__ import annotations
        from typing import TYPE_CHECKING
        if TYPE_CHECKING:
            from missing import Shop
        def size(shop: Shop):
            hint = size.__annotations__["shop"]
            return len(hint) - 2
    """,
    "annotations in quotes": """
        import typing
        from fractions import Fraction
        def _parse(text: list["Fraction"]): pass
        def size(shop): return int(typing.get_args(typing.get_type_hints(_parse)["text"])[0](2))
    """,
    "a renamed class in a signature": """
        from datetime import time
        def _at(time: time, hour=time(2).hour): return _at.__annotations__["time"](hour).hour
        def size(shop): return _at(None)
    """,
    "registered by a decorator": """
        import functools
        @functools.singledispatch
        def _measure(value): return 0
        @_measure.register
        def _(value: list): return len(value)
        def size(shop): return _measure(shop)
    """,
    "registered by a base class": """
        class Table: pass
        class Orders(Table): pass
        class Items(Table): pass
        def size(shop): return len(Table.__subclasses__())
    """,
    "the variable of a loop": """
        for _last in (1, 2): pass
        _sizes = [_last]
        def size(shop): return _sizes[0]
    """,
    "a global that is assigned again": """
        _count = 0
        def open(path):
            global _count
            _count = 2
        def size(shop): return _count
    """,
    "a variable that is named like the hook": """
        def size(shop):
            reach = 2
            return dict(reach=reach).get("reach")
    """,
}


@pytest.mark.parametrize("name", SIZES_OF_TWO)
def test_copied_code_behaves_as_in_the_check_file(name, write, output_of):
    source = textwrap.dedent(SIZES_OF_TWO[name])
    draft = write(source if "def open" in source else source + LIST, [SIZE])
    assert output_of(draft.lines)[-1] == "actual: 2"


def test_statements_that_serve_only_the_model_are_not_setup(write, tmp_path, monkeypatch):
    (tmp_path / "shop_model.py").write_text("from fencepost import Model\nclass Shop(Model): pass\n")
    monkeypatch.syspath_prepend(tmp_path)
    source = """
from fencepost import Call
from shop_model import Shop
CALLS = [Call("size")]
_model = Shop()
MODEL = _model
THREADS = bool(1)
del CALLS
"""
    size = LIST + "def size(shop): return 2\n"
    assert write(source + size, [SIZE]).lines == write(size, [SIZE]).lines


def test_the_location_of_the_check_file_is_kept(write, output_of, tmp_path):
    draft = write(LIST + "HERE = [__file__]\ndef size(shop): return HERE[0]\n", [Operation(Call("size"), "")])
    assert output_of(draft.lines)[-1] == f"actual: {str(tmp_path / 'check_shop.py')!r}"


def test_a_close_function_in_a_branch_that_did_not_run_is_ignored(write):
    source = ASYNC_CHECK_FILE + "if False:\n    def close(shop): shop.shut_down()\n"
    assert "shop.close()" in code_of(write(source, [COUNT], close_style=CloseStyle.PLAIN))


# The user's data


def test_a_reproducer_leaves_the_working_directory_alone(write, output_of, tmp_path):
    source = """
from pathlib import Path
def open(path): return Path(path)
def size(shop):
    Path("audit.log").write_text("new")
    return shop.write_text("new")
"""
    files = [tmp_path / "shop.db", tmp_path / "audit.log"]
    for file in files:
        file.write_text("real")
    assert output_of(write(source, [SIZE]).lines)[-1] == "actual: 3"
    assert [file.read_text() for file in files] == ["real", "real"]


def test_the_environment_is_redirected_before_and_after_the_imports(write, output_of, tmp_path, monkeypatch):
    config = "import os\nURL = os.environ['REDIS_URL']\nos.environ['REDIS_URL'] = 'the one in .env'\n"
    (tmp_path / "shop_config.py").write_text(config)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("REDIS_URL", "the real one")
    dialect = ReproducerTools(tools=network, url="a safe one", environment_lines=("os.environ['REDIS_URL'] = {url}",))
    source = f"import os, shop_config\n{LIST}def size(shop): return {{shop_config.URL, os.environ['REDIS_URL']}}\n"
    assert output_of(write(source, [SIZE], dialect=dialect).lines)[-1] == "actual: {'a safe one'}"


def test_a_listing_runs_in_a_temporary_directory_and_prints_its_last_value(write, output_of, tmp_path):
    listing = Listing(("from pathlib import Path", "size = Path('queue.db').write_text('abc')"), "3", "4")
    assert output_of(write(LIST, [SIZE], layout=listing).lines) == ["expected: 4", "actual: 3"]
    assert not (tmp_path / "queue.db").exists()


# Handles


@pytest.mark.parametrize(
    ("close_style", "closing"),
    [(CloseStyle.NONE, []), (CloseStyle.PLAIN, ["shop.close()"]), (CloseStyle.AWAITED, ["await shop.close()"])],
)
def test_an_asynchronous_program_closes_its_handle_if_it_can(write, close_style, closing):
    draft = write(ASYNC_CHECK_FILE, [COUNT], close_style=close_style)
    assert contains_block(draft, "print('actual:  ', await shop.count())  # 1", *closing, "def main():")
    assert "asyncio.run(scenario(path))" in code_of(draft)


def test_probes_use_a_new_handle(write):
    draft = write(ASYNC_CHECK_FILE, [COUNT, ProbesBegin(), COUNT], close_style=CloseStyle.PLAIN)
    assert contains_block(
        draft, "# Read the final state on a new handle.", "shop.close()", "shop = await connect(path)"
    )


def test_two_first_opens_run_concurrently(write, output_of):
    source = """
import threading
both = threading.Barrier(2)
def open(path): return both.wait(20)
def say(shop): print(end=str(shop))
"""
    first, second = Operation(Call("say"), Raised("OSError")), Operation(Call("say"), None, client=1)
    draft = write(source, [first, second], layout=FirstOpens(first, second))
    assert output_of(draft.lines) in (["expected: no exception", "01"], ["expected: no exception", "10"])
    assert draft.depends_on_timing


# Symptoms


def test_a_wrong_state_is_read_after_the_handles_are_closed(write, output_of):
    source = (
        LIST + "LOG = []\ndef close(shop): LOG.append(1)\ndef size(shop): return 2\ndef observe(path): return LOG\n"
    )
    draft = write(source, [SIZE], WrongState("", "[1]", ("[]", "[2]")), observation="[1]")
    assert output_of(draft.lines)[-2:] == ["expected: [] or [2]", "actual: [1]"]


@pytest.mark.slow
def test_a_leak_is_printed_after_the_handles_are_closed(write, output_of):
    source = """
import threading
async def open(path): return threading.Thread(target=threading.Event().wait, name="poller", daemon=True)
async def count(shop): shop.start()
"""
    draft = write(source, [Operation(Call("count"), None), Leak.THREAD], ResourceLeaked(Leak.THREAD))
    *_, running, expected, actual = output_of(draft.lines)
    assert running.startswith("still running: [<Thread(poller,")
    assert [expected, actual] == ["expected: False", "actual: True"]


def test_a_failed_open_is_the_last_statement(write):
    draft = write(LIST + "def size(shop): pass", [], OpenFailed("OSError", "busy"), layout=OpenOnly(clients=2))
    assert contains_block(
        draft, "shop_a = [1, 2]", "print('expected: no exception')", "shop_b = [1, 2]  # raises OSError: busy"
    )


def test_an_open_that_hangs_must_be_reached(write):
    draft = write(LIST + "def size(shop): pass", [], CallHangs("open()", 1), layout=OpenOnly(clients=1))
    assert draft.expectation.mismatch([], Ending.HANGS) == "it did not finish in time before the last step"


def test_a_program_that_shows_nothing_is_not_run(write):
    draft = write(LIST + "def size(shop): pass", [SIZE], layout=OpenOnly(clients=1))
    assert (draft.expectation, draft.obstacle) == (None, "it has no outcome that could be compared with the finding")


def test_a_cancelled_call_that_hangs_is_written_with_its_cancellation(write):
    pending = PendingCancellation(CancelledCall(Call("count"), Cancellation((2, 3))))
    draft = write(ASYNC_CHECK_FILE, [pending], CallHangs("count()", 1))
    assert any(line.startswith("await cancelled(call_count, 2, 3") for line in code_of(draft))
    assert draft.expectation.ending is Ending.HANGS


@pytest.mark.parametrize(
    "steps",
    [[Remark("the disk is full"), SIZE], [Operation(Call("size"), INDETERMINATE), SIZE]],
    ids=["remark", "no result"],
)
def test_a_fault_that_is_only_described_is_an_obstacle(steps, write):
    draft = write(LIST + "def size(shop): return 2", steps)
    assert (draft.expectation, draft.obstacle) == (
        None,
        "it cannot repeat the fault or the timing, which a comment describes",
    )
