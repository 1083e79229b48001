"""The programs under test, and the options ``--worker`` and ``--client``, which select other implementations."""

from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

import pytest

from chaos.targets import Client, Target, Worker
from stateful_tests.scenarios import Program
from stateful_tests.support import temporary_directory

PROJECT_ROOT = Path(__file__).parents[1]
TARGETS: dict[str, type[Target]] = {"worker": Worker, "client": Client}


def pytest_addoption(parser: pytest.Parser) -> None:
    for name in TARGETS:
        parser.addoption(f"--{name}", type=Path, metavar="PATH", help=f"run stateful_tests on this file, not {name}.py")


@pytest.fixture(scope="session")
def programs(pytestconfig: pytest.Config) -> dict[str, Program]:
    """Both programs, by name."""
    programs = {}
    for name, target_type in TARGETS.items():
        file = pytestconfig.getoption(name, None) or PROJECT_ROOT / f"{name}.py"
        if not file.is_file():
            pytest.fail(f"{file} is not a Python file", pytrace=False)
        target = target_type(file)
        programs[name] = Program(target, target.load())
    return programs


@pytest.fixture(scope="session")
def worker(programs: dict[str, Program]) -> ModuleType:
    return programs["worker"].module


@pytest.fixture(scope="session")
def client(programs: dict[str, Program]) -> ModuleType:
    return programs["client"].module


@pytest.fixture
def path() -> Iterator[Path]:
    """A name for a database file, which does not exist yet."""
    with temporary_directory() as directory:
        yield Path(directory, "Data.db")


@pytest.fixture(autouse=True)
def _give_the_machines_their_programs(
    programs: dict[str, Program], request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> None:
    machines = [value for name, value in vars(request.module).items() if name.endswith("Machine")]
    for name, program in programs.items():
        for machine in machines:
            if hasattr(machine, name):
                monkeypatch.setattr(machine, name, program.module)
