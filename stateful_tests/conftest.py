"""The options ``--worker`` and ``--client``, which run the state machines on another implementation."""

import importlib.util
import sys
from pathlib import Path

import pytest

PROGRAMS = ("worker", "client")


def pytest_addoption(parser: pytest.Parser) -> None:
    for name in PROGRAMS:
        parser.addoption(f"--{name}", type=Path, metavar="PATH", help=f"run stateful_tests on this file, not {name}.py")


@pytest.fixture(autouse=True)
def _use_the_chosen_implementations(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    machines = [value for name, value in vars(request.module).items() if name.endswith("Machine")]
    for name in PROGRAMS:
        for machine in machines:
            if hasattr(machine, name) and (path := request.config.getoption(name, None)):
                monkeypatch.setattr(machine, name, _load(path, f"chosen_{name}"))


def _load(path: Path, name: str) -> object:
    spec = importlib.util.spec_from_file_location(name, path)
    if not path.is_file() or spec is None or spec.loader is None:
        pytest.fail(f"{path} is not a Python file", pytrace=False)
    module = sys.modules[name] = importlib.util.module_from_spec(spec)  # dataclasses look their module up there
    spec.loader.exec_module(module)
    return module
