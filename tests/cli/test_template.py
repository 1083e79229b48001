"""``fencepost try`` writes a template and runs nothing, and the gate refuses that file until it is filled in."""

import ast
import re
from dataclasses import replace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.cli import template
from fencepost.cli.options import TemplateOptions
from fencepost.cli.template import WORKER_EXAMPLES, Subject, queue_template, store_template
from fencepost.gate.runner.loading import read_source
from fencepost.model.queues.roles import NACK, ROLES
from tests.cli.errors import error_message
from tests.cli.helpers import PLAIN_COMMAND, ROOT, fencepost, gate, run

TODO_LINE = re.compile(r"TODO  # .*?as in: ")
"""What precedes the example in a line that is left to fill in."""
UNFINISHED = "the template is unfinished; replace each TODO line with your code"


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(name, *, queue=False):
    assert template.run(TemplateOptions(name=name, queue=queue)) == 0


@pytest.mark.parametrize("queue", [False, True])
@pytest.mark.parametrize(
    ("name", "file", "import_line", "opening"),
    [
        ("shop.jobs", "check_jobs.py", "import shop.jobs", "TODO"),
        ("shop.jobs:Store", "check_store.py", "from shop.jobs import Store", "return Store(path)"),
        ("shop:Broker.Store", "check_store.py", "from shop import Broker", "return Broker.Store(path)"),
    ],
)
def test_the_name_gives_the_file_the_import_and_the_handle(tmp_path, capsys, name, file, import_line, opening, queue):
    write(name, queue=queue)
    statements = [ast.unparse(each) for each in ast.parse((tmp_path / file).read_text()).body]
    assert import_line in statements
    assert f"def open(path):\n    {opening}" in statements
    assert ("MODEL = QueueGuarantees()" in statements) == queue
    assert capsys.readouterr().out.endswith(f"then run: fencepost gate {file}\n")


@pytest.mark.parametrize(
    "name", ["", "box.py", "box.py:Box", "src/box:Box", "box:", ":Box", "a:b:c", "1a", "box:class"]
)
def test_an_invalid_name_gets_no_file(tmp_path, name):
    with pytest.raises(ConfigError, match=r"invalid name .*; expected MODULE or MODULE:CLASS"):
        write(name)
    assert list(tmp_path.iterdir()) == []


def test_each_role_has_its_contract_and_only_the_required_ones_are_defined(monkeypatch):
    monkeypatch.setitem(ROLES, "park", replace(NACK, name="park", contract="set the job aside."))
    source = queue_template(Subject())
    assert "# Optional: set the job aside.\n# def park(queue, ticket):\n#     return queue.fail(ticket)\n" in source
    prose = source.replace("\n# ", " ").lower()
    assert [role for role in ROLES.values() if role.contract.lower() not in prose] == []
    assert re.findall(r"^def (\w+)", source, re.MULTILINE) == ["open", "put", "claim", "ack"]


@pytest.mark.parametrize("library", sorted(file.stem for file in WORKER_EXAMPLES.iterdir()))
def test_a_known_library_gets_its_example(tmp_path, capsys, library):
    write(library.replace("_", "-"))
    path = tmp_path / f"check_{library}.py"
    assert read_source(path).is_worker
    assert "# type:" not in path.read_text()
    assert capsys.readouterr().out.endswith(f"then run: fencepost gate {path.name}\n")


def test_a_class_of_a_known_library_gets_a_template_and_a_hint(tmp_path, capsys):
    write("huey.storage:SqliteStorage")
    assert "return SqliteStorage(path)" in (tmp_path / "check_sqlitestorage.py").read_text()
    assert capsys.readouterr().out.endswith("run: fencepost try huey\n")


@pytest.mark.essential
@pytest.mark.parametrize(("name", "queue"), [("shop:Queue", False), (None, True), ("rq", False)])
def test_no_file_is_overwritten_or_created_through_a_link(tmp_path, name, queue):
    (tmp_path / "check_queue.py").write_text("mine")
    (tmp_path / "check_rq.py").symlink_to("elsewhere")
    with pytest.raises(ConfigError, match=r"check_\w+\.py already exists"):
        write(name, queue=queue)
    assert (tmp_path / "check_queue.py").read_text() == "mine"
    assert not (tmp_path / "elsewhere").exists()


@pytest.mark.parametrize("source", [store_template(Subject("shop")), queue_template(Subject())], ids=["store", "queue"])
def test_a_template_is_refused_until_its_last_place_is_filled_in(tmp_path, source):
    path = tmp_path / "check_shop.py"
    while place := TODO_LINE.search(source):
        path.write_text(source)
        line = source.count("\n", 0, place.start()) + 1
        with pytest.raises(ConfigError, match=f"check_shop.py:{line}: {UNFINISHED}"):
            read_source(path)
        source = TODO_LINE.sub("", source, count=1)
    assert path.exists()
    path.write_text(source)
    assert "open" in read_source(path).names


def test_a_constant_called_todo_is_no_place_to_fill_in(tmp_path):
    path = tmp_path / "check_tasks.py"
    path.write_text("from tasks import *\ndef open(path): return Tasks(path, TODO)  # TODO\n")
    assert read_source(path).placeholder_lines == []


@pytest.mark.slow
def test_only_a_queue_needs_no_name(tmp_path):
    assert error_message(fencepost(tmp_path, "try")).startswith("MODULE[:CLASS] is missing")
    assert fencepost(tmp_path, "try", "--queue").returncode == 0
    assert (tmp_path / "check_queue.py").read_text() == queue_template(Subject())


@pytest.mark.slow
@pytest.mark.essential
@pytest.mark.parametrize("flags", [[], ["--queue"]], ids=["store", "queue"])
def test_nothing_is_imported_for_an_unfinished_template(tmp_path, flags):
    (tmp_path / "shop").mkdir()
    for file in ("__init__.py", "jobs.py"):
        (tmp_path / "shop" / file).write_text(f"open({str(tmp_path / 'imported')!r}, 'w').close()\nclass Jobs: pass")
    process = run(tmp_path, *PLAIN_COMMAND, "try", *flags, "shop.jobs:Jobs")
    assert (process.returncode, process.stderr) == (0, "")

    process = gate(tmp_path, "check_jobs.py")
    assert process.returncode == 2
    assert UNFINISHED in process.stdout
    assert not (tmp_path / "imported").exists()


@pytest.mark.slow
def test_a_template_that_is_filled_in_finds_a_bug(tmp_path):
    settings = (ROOT / "tests" / "golden" / "corpus" / "settings.py").read_text()
    (tmp_path / "settings.py").write_text(settings)
    write("settings:Settings")
    path = tmp_path / "check_settings.py"
    path.write_text(TODO_LINE.sub("", path.read_text()).replace("handle.get", "handle.all().get"))
    process = gate(tmp_path, path.name, "-k", "interleave", "-x", "--seed=1")
    assert process.returncode == 1
    assert "error[partial-write]" in process.stdout
