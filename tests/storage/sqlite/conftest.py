import pytest

from tests.storage.sqlite.helpers import MODES, bench_on


@pytest.fixture
def journal(tmp_path):
    with bench_on(tmp_path / "test.db", "DELETE") as bench:
        yield bench


@pytest.fixture
def wal(tmp_path):
    with bench_on(tmp_path / "test.db", "WAL") as bench:
        yield bench


@pytest.fixture(params=MODES)
def bench(request, tmp_path):
    with bench_on(tmp_path / "test.db", request.param) as bench:
        yield bench
