import os
import shutil
from contextlib import ExitStack
from pathlib import Path

import pytest

from fencepost.storage.files.backend import file_backend
from fencepost.storage.scratch import scratch_directory
from tests.storage.brute_force import Subject


class Files(Subject):
    """The working directory. ``prepare`` fills it before each execution."""

    def __init__(self, backend, directory):
        super().__init__([backend])
        self.directory = directory
        self.prepare = lambda: Path("data").write_text("0")
        self.handles = ExitStack()  # closed after each execution

    def reset(self):
        self.handles.close()
        for path in self.directory.iterdir():
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink()
        self.prepare()

    def observe(self):
        paths = sorted(Path(parent, name) for parent, _, names in os.walk(".") for name in names)
        return tuple((str(path), path.read_text()) for path in paths if path.is_file())


@pytest.fixture
def files(monkeypatch, tmp_path_factory):
    tmp_path_factory.getbasetemp()  # before the temporary directory changes
    with scratch_directory() as directory:
        monkeypatch.chdir(directory)
        monkeypatch.setattr("tempfile.tempdir", str(directory))
        with file_backend(directory) as backend:
            files = Files(backend, directory)
            with files.handles:
                yield files
