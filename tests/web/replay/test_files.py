"""A replay works on a private copy of the files. Every real file here belongs to the test."""

import fcntl
import glob
import io
import os
import shutil
import tempfile
import time
import zipfile
from pathlib import Path

import pytest

from fencepost.storage.files.directory import remove_tree, snapshot_directory
from fencepost.web.adapters.orms.base import Address
from fencepost.web.replay.files import layers
from fencepost.web.replay.files.overlay import Overlay, execution_directory
from fencepost.web.replay.files.patches import FilePatches
from fencepost.web.replay.sandbox import ReplaySandbox
from tests.waiting import eventually
from tests.web.replays import in_replay

pytestmark = [pytest.mark.slow, pytest.mark.essential]


def fill(directory):
    (directory / "albums" / "summer").mkdir(parents=True)
    (directory / "albums" / "summer" / "beach").write_text("sand")
    (directory / "notes").write_text("first\n")
    (directory / "latest").symlink_to(directory / "albums" / "summer")
    return directory


@pytest.fixture
def data(tmp_path):
    return fill(tmp_path / "data")


class Replays:
    """Those of one checkpoint."""

    def __init__(self, scratch):
        scratch.mkdir()
        self._scratch = str(scratch)
        self._overlay = Overlay(self._scratch)

    def next_execution(self):
        remove_tree(Path(execution_directory(self._scratch)))

    def run(self, function, *, began_ns=None):
        def replay(link):
            layers._last_fork.time_ns = began_ns
            ReplaySandbox(Address(host=self._scratch, port=1, user="", password="", database=""), self._scratch, link)
            self.patches = FilePatches(self._overlay, link)
            self._overlay.begin()
            return function()

        return in_replay(replay)


@pytest.fixture
def replays(tmp_path):
    return Replays(tmp_path / "scratch")


def contents(directory):
    found = {}
    for parent, directories, files in os.walk(directory):
        for path in (Path(parent, name) for name in directories + files):
            content = path.read_bytes() if path.is_file() else path.is_dir()
            found[str(path.relative_to(directory))] = (content, path.lstat().st_mode)
    return found


def append(root):
    with open(root / "notes", "a") as file:
        file.write("second\n")
        return file.name == str(root / "notes")


def replace_atomically(root):
    with tempfile.NamedTemporaryFile(dir=root, delete=False) as file:
        file.write(b"new")
    os.replace(file.name, root / "notes")


def use_temporary_files(root):
    with tempfile.NamedTemporaryFile(dir=root) as file, tempfile.TemporaryDirectory(dir=root) as directory:
        return shutil.copy2(file.name, f"{directory}/copy").endswith("copy")


def create_at_descriptor(root):
    directory = os.open(root / "albums", os.O_RDONLY)
    os.close(os.open("cover", os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o640, dir_fd=directory))
    return sorted(os.listdir(directory))


def unpack(root):
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as archive:
        archive.write(root / "notes", "inner/notes")
    with zipfile.ZipFile(buffer) as archive:
        archive.extractall(root / "unpacked")


OPERATIONS = [
    append,
    lambda root: (root / "notes").open("x"),
    lambda root: (root / "latest" / "sea").write_text("water"),
    lambda root: (root / "albums").rmdir(),
    lambda root: (root / "albums").mkdir(),
    lambda root: (root / "albums" / "winter" / "snow").mkdir(parents=True),
    lambda root: (root / "notes" / "below").write_text(""),
    lambda root: shutil.copytree(root / "albums", root / "backup").name,
    lambda root: os.rename(root / "albums", root / "photos"),
    lambda root: (root / "latest" / "beach").read_text(),
    lambda root: (root / "albums" / "new").write_text(""),
    lambda root: os.makedirs(root / "albums" / "summer"),
    lambda root: os.listdir(bytes(root / "albums" / "summer")),
    create_at_descriptor,
    lambda root: shutil.rmtree(root / "photos"),
    lambda root: (root / "photos" / "summer" / "beach").stat(),
    lambda root: os.link(root / "notes", root / "linked"),
    lambda root: os.symlink("../notes", root / "albums" / "link"),
    lambda root: os.chmod(root / "albums" / "link", 0o600),
    lambda root: os.truncate(path=root / "linked", length=3),
    replace_atomically,
    use_temporary_files,
    unpack,
    lambda root: shutil.move(tempfile.mkstemp()[1], root / "moved").name,
    lambda root: sorted(glob.glob("**/*", root_dir=root, recursive=True)),
    lambda root: sorted(path.name for path in root.rglob("s*")),
    lambda root: (root / "notes").unlink(),
    lambda root: (root / "notes").unlink(),
]


def run_operations(root):
    history = []
    for operation in OPERATIONS:
        try:
            result = operation(root)
        except OSError as error:
            result = (type(error), os.path.relpath(error.filename, root))
        history.append((result, contents(root)))
    return history


def test_the_copy_behaves_as_real_files_do_and_leaves_those_alone(replays, data, tmp_path):
    before = snapshot_directory(data)
    outcome = replays.run(lambda: run_operations(data))
    assert outcome.obstacle == ""
    assert outcome.value == run_operations(fill(tmp_path / "real"))
    assert snapshot_directory(data) == before


def test_only_the_replays_of_one_execution_share_their_files(replays, data):
    def add_and_count():
        tempfile.mkstemp(dir=data / "albums")
        tempfile.mkstemp()
        return len(os.listdir(data / "albums")), len(os.listdir(tempfile.gettempdir()))

    assert [replays.run(add_and_count).value for _ in range(2)] == [(2, 1), (3, 2)]
    replays.next_execution()
    assert replays.run(add_and_count).value == (2, 1)


def test_what_a_replay_has_seen_outlasts_the_test(replays, data):
    seen = replays.run(lambda: contents(data)).value
    shutil.rmtree(data / "albums")
    (data / "notes").write_text("of another test")
    (data / "later").touch()
    replays.next_execution()
    assert replays.run(lambda: contents(data)).value == seen


def test_what_the_test_has_created_since_the_request_is_hidden(replays, data):
    began_ns = time.time_ns()

    def has_later_time():
        (data / "notes").touch()
        return (data / "notes").stat().st_mtime_ns > began_ns

    eventually(has_later_time)  # the clock of a file system lags
    (data / "upload").touch()
    assert replays.run(lambda: sorted(os.listdir(data)), began_ns=began_ns).value == ["albums", "latest", "notes"]
    assert replays.run(lambda: (data / "upload").touch(exist_ok=False), began_ns=began_ns).obstacle == ""


def test_a_directory_that_the_test_has_removed_is_restored_but_a_file_is_lost(replays, data):
    shutil.rmtree(data)

    def is_lost(path):
        with pytest.raises(FileNotFoundError) as caught:
            path.read_text()
        return replays.patches.failure_behind(str(caught.value)).is_lost

    def use():
        (data / "albums" / "upload").write_text("")
        shutil.rmtree(data / "albums")
        with pytest.raises(FileNotFoundError):
            (data / "albums" / "other").write_text("")
        return is_lost(data / "albums" / "upload"), is_lost(data / "notes")

    assert replays.run(use).value == (False, True)
    assert not data.exists()


def test_a_wait_for_a_file_is_an_obstacle(replays, data):
    def lock():
        with open(data / "notes") as file:
            fcntl.flock(file, fcntl.LOCK_EX)

    def poll():
        while (data / "notes").exists():
            replays.patches.note_sleep()

    assert replays.run(lock).obstacle.startswith(f"locks the file {data}/notes without writing it")
    assert replays.run(poll).obstacle.startswith(f"waits for the file {data}/notes")


def test_a_write_that_bypasses_the_copy_is_stopped(replays, data):
    def write_through_private_link():
        os.symlink(tempfile.mkstemp()[1], data / "link")
        io.FileIO(data / "link", "w")

    assert replays.run(write_through_private_link).obstacle.startswith(f"writes the file {data}/link (")
    os.mkfifo(data / "pipe")
    assert replays.run(lambda: open(data / "pipe", "w")).obstacle.startswith(f"writes the file {data}/pipe (")  # noqa: SIM115 - it never opens


@pytest.mark.parametrize(("name", "size"), [("site-packages/module", 1), ("videos/long", layers.MAX_COPIED_BYTES + 1)])
def test_a_file_that_is_not_copied_can_only_be_read(replays, data, name, size):
    path = data / name
    path.parent.mkdir()
    with path.open("wb") as file:
        file.truncate(size)
    assert replays.run(lambda: os.read(os.open(path, os.O_RDONLY), 1)).value == b"\0"
    for change in (lambda: path.write_text(""), path.unlink):
        assert replays.run(change).obstacle.startswith(f"writes the file {path} (")
    assert path.stat().st_size == size
