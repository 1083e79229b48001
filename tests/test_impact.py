"""A change reaches the tests that use the changed file, however indirectly."""

import os
from pathlib import Path

import pytest

from tests.impact import UNSEEN_USES, UseGraph, git

ROOT = Path(__file__).parents[1]
TEST = "tests/cli/test_it.py"
CODE = "src/fencepost/base/code.py"
PACKAGES = ["model", "src/fencepost", "src/fencepost/base", "src/fencepost/cli", "tests", "tests/cli"]


@pytest.fixture
def graph_of(tmp_path, monkeypatch):
    """Return a function that adds files to a small repository. A value that is a path gives a symbolic link."""
    for name in [name for name in os.environ if name.startswith("GIT_")]:
        monkeypatch.delenv(name)

    def build(files):
        git(tmp_path, "init", "-q")
        empty = dict.fromkeys([TEST, CODE, *(f"{package}/__init__.py" for package in PACKAGES)], "")
        for name, content in (empty | files).items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            if isinstance(content, Path):
                (tmp_path / name).symlink_to(content)
            else:
                (tmp_path / name).write_text(content)
        return UseGraph(tmp_path)

    return build


@pytest.mark.parametrize(
    ("files", "changed", "distance"),
    [
        ({}, TEST, 0),
        ({}, CODE, None),
        ({}, "src/fencepost/cli/deleted.py", 1),
        ({TEST: "from fencepost.base import code"}, CODE, 1),
        ({TEST: "def test(): from fencepost.base.code import f"}, CODE, 1),
        ({"src/fencepost/cli/a.py": "import fencepost.base.code", CODE: "import fencepost.cli.a"}, CODE, 2),
        ({"tests/conftest.py": "import fencepost.base.code"}, CODE, 2),
        ({TEST: "start(module='fencepost.base.code')"}, CODE, 1),
        ({TEST: "name == 'fencepost.base.code'"}, CODE, None),
        ({TEST: "[python, '-m', 'model']", "model/__main__.py": "from . import a", "model/a.py": ""}, "model/a.py", 2),
        ({TEST: "ROOT / 'docs' / 'a.md'"}, "docs/a.md", 1),
        ({TEST: "ROOT / 'docs' / 'a.md'"}, "docs/b.md", None),
        ({TEST: "ROOT / 'docs' / name"}, "docs/b.md", 1),
        ({TEST: "ROOT / 'src'"}, CODE, None),
        ({TEST: "import fencepost.base.code"}, "src/fencepost/base/templates/page.html", 2),
        ({"tests/cli/projects/shop/__init__.py": "no Python"}, "tests/cli/projects/shop/__init__.py", 1),
        ({TEST: "import fencepost.m.a", "src/fencepost/m": Path("../../model"), "model/a.py": ""}, "model/a.py", 1),
        ({"src/fencepost/cli/a.txt": Path("../../../a.py"), "a.py": ""}, "a.py", 2),
    ],
)
def test_each_way_to_use_a_file_is_followed(graph_of, files, changed, distance):
    assert graph_of(files).distances([changed]).get(TEST) == distance


def test_the_unseen_uses_exist():
    names = [name for user, used in UNSEEN_USES.items() for name in (user, *used)]
    assert [name for name in names if not (ROOT / name).exists()] == []


@pytest.mark.integration
def test_the_changes_of_this_repository_reach_their_tests():
    """One test shares the graph, which takes seconds to build."""
    graph = UseGraph(ROOT)
    harness = {"tests/harness/test_gate.py", "tests/harness/test_chaos.py"}
    engine = {"tests/mutation/test_quick_run.py", "tests/golden/test_golden.py"}
    plugin = {"tests/web/plugin/test_demos.py", "tests/web/triage/test_triage.py"}

    def reached(changed):
        return graph.distances([changed]).keys() & (harness | engine | plugin)

    assert reached("worker.py") == harness | engine
    assert reached("src/fencepost/web/triage/deleted.py") == plugin
    assert reached("src/fencepost/web/triage/harm.py") == plugin
    assert reached("src/fencepost/base/text.py") >= engine | plugin
    assert reached("pyproject.toml") == harness | engine | plugin
    assert reached("CHANGELOG.md") == set()

    # Some tests read the whole package, so they are reached by a file that nothing else uses.
    of_any_file = {file for file, distance in graph.distances(["src/fencepost/new.py"]).items() if distance == 1}
    for package in (ROOT / "src/fencepost").glob("*/__init__.py"):
        files = [str(file) for file in graph.files if (ROOT / file).is_relative_to(package.parent)]
        assert graph.distances(files).keys() - of_any_file, package
