"""The template for a lease queue, which ``fencepost try`` writes for ``--queue``, and if a draft fails."""

import ast
import re
import sys
from dataclasses import replace
from types import ModuleType

import pytest

from fencepost.cli.drafts.package import Package
from fencepost.cli.drafts.template import template
from fencepost.cli.drafts.unfinished import BARRIER
from fencepost.model.queues.roles import NACK, ROLES
from tests.cli.drafting import failure_of, run_draft
from tests.cli.errors import error_message
from tests.cli.helpers import fencepost, gate, run


def test_each_role_is_a_comment_with_its_contract(monkeypatch):
    monkeypatch.setitem(ROLES, "park", replace(NACK, name="park", contract="set the job aside."))
    source = template("")
    assert "# Optional: set the job aside.\n# def park(queue, ticket):\n#     return queue.fail(ticket)\n" in source
    assert [role for role in ROLES.values() if role.contract not in source.replace("\n# ", " ")] == []
    assert re.findall(r"^def (\w+)", source, re.MULTILINE) == ["open"]


@pytest.mark.parametrize(
    ("name", "imports", "handle"),
    [
        ("", [], "..."),
        ("shop.jobs", ["import shop.jobs"], "..."),
        ("shop.jobs:Queue", ["from shop.jobs import Queue"], "Queue(path)"),
        ("shop:Broker.Queue", ["from shop import Broker"], "Broker.Queue(path)"),
    ],
)
def test_the_name_gives_the_import_and_the_handle(name, imports, handle):
    source = template(name, "no\nsettings")
    statements = [ast.unparse(each) for each in ast.parse(source).body]
    assert [each for each in statements if re.match("(from|import) shop", each)] == imports
    assert statements[-1] == f"def open(path):\n    return {handle}"


def test_a_package_is_found_although_it_has_replaced_its_module(tmp_path, monkeypatch):
    (tmp_path / "lazy_shop.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setitem(sys.modules, "lazy_shop", ModuleType("lazy_shop"))
    assert Package("lazy_shop.jobs").location == tmp_path / "lazy_shop.py"


@pytest.mark.integration
def test_the_flag_imports_nothing_and_the_gate_refuses_the_file_until_it_is_filled_in(tmp_path):
    path = tmp_path / "check_jobs.py"
    (tmp_path / "shop.py").write_text("open(__file__ + '.imported', 'w').close()\nclass Jobs: pass")
    process = fencepost(tmp_path, "try", "--queue", "shop:Jobs")
    assert (process.returncode, process.stderr) == (0, "")
    assert path.read_text() == template("shop:Jobs")

    process = gate(tmp_path, path.name)
    assert process.returncode == 2
    assert "unfinished draft; resolve each TODO" in process.stdout
    assert not (tmp_path / "shop.py.imported").exists()

    path.write_text(path.read_text().replace(BARRIER, ""))
    process = gate(tmp_path, path.name)
    assert process.returncode == 2
    assert "put() is missing" in process.stdout


@pytest.mark.integration
@pytest.mark.essential
def test_only_the_flag_needs_no_name_and_it_overwrites_nothing(tmp_path):
    assert error_message(fencepost(tmp_path, "try")).startswith("MODULE[:CLASS] is missing")
    assert fencepost(tmp_path, "try", "--queue").returncode == 0
    (tmp_path / "check_queue.py").write_text("mine")
    assert error_message(fencepost(tmp_path, "try", "--queue")).startswith("check_queue.py already exists")
    assert (tmp_path / "check_queue.py").read_text() == "mine"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("raise RuntimeError('no settings')", "cannot import shop:Broker: RuntimeError: no settings"),
        ("class Broker: pass", "found no lease queue (no calls were recognized as put, claim and ack), and an"),
    ],
)
def test_a_failed_draft_of_a_queue_falls_back_to_the_template(tmp_path, source, reason):
    (tmp_path / "shop.py").write_text(source)
    process = run_draft(tmp_path, "shop:Broker")
    written = (tmp_path / "check_broker.py").read_text()
    assert (process.returncode, process.stderr) == (2, "")
    assert process.stdout.startswith("the draft has failed; falling back to the template\nwrote check_broker.py")
    assert reason in process.stdout
    assert reason in written.replace("\n# ", " ")
    assert written.partition(BARRIER)[2] == template("shop:Broker").partition(BARRIER)[2]


@pytest.mark.integration
@pytest.mark.essential
@pytest.mark.parametrize(("name", "files"), [("shop:Broker", ["check_broker.py"]), ("shpo:Queue", [])])
def test_the_fallback_replaces_no_file_and_writes_none_for_a_misspelled_name(tmp_path, name, files):
    (tmp_path / "shop.py").write_text("1 / 0")
    for file in files:
        (tmp_path / file).write_text("mine")
    assert f"cannot import {name}" in failure_of(run_draft(tmp_path, name))
    assert {path.name: path.read_text() for path in tmp_path.glob("check_*")} == dict.fromkeys(files, "mine")


WAITS = """
import threading

class Broker:
    def __init__(self, path): pass
    def join(self): threading.Event().wait()
"""


@pytest.mark.slow
def test_an_ordinary_draft_of_a_queue_gives_way_to_the_template_if_it_takes_too_long(tmp_path):
    (tmp_path / "shop.py").write_text(WAITS)
    program = "from fencepost.cli import draft, main; draft.SECOND_CHOICE_LIMIT_S = 1; raise SystemExit(main.main())"
    process = run(tmp_path, sys.executable, "-c", program, "try", "shop:Broker")
    assert process.returncode == 2
    assert process.stdout.endswith("does not work either: the calls have taken more than 1 s\n")
    assert "# def claim(queue):" in (tmp_path / "check_broker.py").read_text()
