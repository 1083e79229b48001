"""The shipped files keep their data when a sector tears, and ask macOS to flush the drive's cache."""

import contextlib
import fcntl
import shutil
import sqlite3
import sys

import pytest

from fencepost import client, worker

SECTOR_BYTES = 4096
F_FULLFSYNC = 51  # as on macOS


def test_a_torn_sector_does_not_corrupt_the_queue(tmp_path):
    """The journal holds only the pages that change, so a page must not share its sector with another page."""
    path = tmp_path / "queue.db"
    with contextlib.closing(worker.open_queue(path)) as con:
        con.execute("PRAGMA synchronous = OFF")  # makes the journal valid before the COMMIT
        for number in range(50):
            worker.enqueue(con, {"id": f"job{number}", "qty": 1}, 0, 1000)
        con.execute("BEGIN")
        con.execute("UPDATE jobs SET attempts = 1 WHERE id = 'job7'")
        shutil.copy(tmp_path / "queue.db-journal", tmp_path / "torn.db-journal")
        torn = bytearray(path.read_bytes())
        con.execute("COMMIT")
    committed = path.read_bytes()
    sectors = [slice(offset, offset + SECTOR_BYTES) for offset in range(0, len(torn), SECTOR_BYTES)]
    changed_sectors = [sector for sector in sectors if torn[sector] != committed[sector]]
    last = changed_sectors[-1]
    torn[last] = bytes(len(torn[last]))
    (tmp_path / "torn.db").write_bytes(torn)
    with contextlib.closing(sqlite3.connect(tmp_path / "torn.db")) as con:
        assert con.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        assert con.execute("SELECT count(*) FROM jobs").fetchall() == [(50,)]


@pytest.mark.parametrize(
    ("connect", "write"),
    [
        (worker.open_queue, lambda con: worker.enqueue(con, {"id": "a", "qty": 1}, 0, 1000)),
        (client.open_store, lambda con: client.apply_event(con, 0, 1)),
    ],
)
def test_macos_is_asked_for_a_full_sync(connect, write, tmp_path, monkeypatch):
    commands = []
    with contextlib.closing(connect(tmp_path / "data.db")) as con, monkeypatch.context() as macos:
        assert con.execute("PRAGMA fullfsync").fetchone() == (1,)
        macos.setattr(sys, "platform", "darwin")
        macos.setattr(fcntl, "F_FULLFSYNC", F_FULLFSYNC, raising=False)
        macos.setattr(fcntl, "fcntl", lambda _descriptor, command: commands.append(command))
        write(con)
    assert commands == [F_FULLFSYNC]
