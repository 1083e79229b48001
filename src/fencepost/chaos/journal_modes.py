"""``python -m fencepost.chaos.journal_modes``: what a power cut leaves of an SQLite file, for each of its settings."""

import sqlite3
import tempfile
from itertools import product
from pathlib import Path

from fencepost.runner import Check, Runner

SYSTEM = """
import sqlite3

POWER_CUT = "nothing"

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("PRAGMA journal_mode = {}").fetchall()
    con.execute("PRAGMA synchronous = {}")
    con.execute("CREATE TABLE IF NOT EXISTS notes (number INTEGER PRIMARY KEY, text)")
    return con

def write(con):
    con.execute("INSERT INTO notes (text) SELECT ? WHERE (SELECT count(*) FROM notes) < 4", ("x" * 3000,))

def read(con):
    return con.execute("SELECT number FROM notes ORDER BY number").fetchall()
"""


def main() -> None:
    print(f"SQLite {sqlite3.sqlite_version}, 4 calls\n")
    print("journal_mode  synchronous  atomic  durable                disks")
    for mode, synchronous in product(("DELETE", "TRUNCATE", "PERSIST", "WAL"), ("OFF", "NORMAL", "FULL", "EXTRA")):
        with tempfile.TemporaryDirectory() as folder:
            (file := Path(folder, "notes.py")).write_text(SYSTEM.format(mode, synchronous))
            with Runner(file) as runner:
                did = runner.run(Check("power_cut", "1")).did
        lost = did.get("calls that a cut can take back", 0)
        durable = "yes" if not lost else "all but the last call" if lost == 1 else "no"
        atomic = "no" if did["of them broken"] else "yes"
        disks = did["disks after a power cut"]
        print(f"{mode:<12}  {synchronous:<11}  {atomic:<6}  {durable:<21}  {disks:>5}", flush=True)


if __name__ == "__main__":
    main()
