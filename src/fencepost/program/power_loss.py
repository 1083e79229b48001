"""Puts the files in place that a simulated power loss has left."""

import base64
import contextlib
import os
import re
import sqlite3
import stat
import zlib
from pathlib import Path

SavedFile = tuple[str, int, bytes]
"""A relative path, its ``st_mode``, and the data of the file or the target of the link."""

PLACEHOLDER = b"<the value of the secret variable %s>"
"""Takes the place of a secret in the data of a file."""


def restore_files(*files: SavedFile) -> None:
    """Create these files, directories and symbolic links in the current directory, in this order."""
    for name, mode, content in files:
        path = Path(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        if stat.S_ISDIR(mode):
            path.mkdir(exist_ok=True)
        elif stat.S_ISLNK(mode):
            path.symlink_to(os.fsdecode(content))
        else:
            path.write_bytes(re.sub(PLACEHOLDER % b"([^>]+)", lambda name: os.environb[name[1]], content))
            path.chmod(stat.S_IMODE(mode))


def unpacked(text: str) -> bytes:
    """Return the content of a file that is too long to be written as it is."""
    return zlib.decompress(base64.b64decode(text))


def integrity_check(path: str) -> str:
    """Return the first error that SQLite finds in a database, or "ok"."""
    with contextlib.closing(sqlite3.connect(path)) as connection:
        try:
            return str(connection.execute("PRAGMA integrity_check").fetchall()[0][0])
        except sqlite3.DatabaseError as error:
            return str(error)
