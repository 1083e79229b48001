"""Scratch directories are deleted once they are unused, and not before."""

from fencepost.drivers.files.data_files import SCRATCH_PREFIX
from fencepost.storage.scratch import scratch_directory, sweep


def test_a_scratch_directory_survives_a_sweep_but_not_its_context():
    with scratch_directory() as directory:
        (directory / "file").touch()
        sweep()
        assert (directory / "file").exists()
    assert not directory.exists()


def test_a_sweep_deletes_only_abandoned_scratch_directories(tmp_path):
    (tmp_path / f"{SCRATCH_PREFIX}abandoned").mkdir()
    (tmp_path / "unrelated").mkdir()
    sweep(tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["unrelated"]
