"""``python -m benchmarks.journal_modes``: shows which SQLite settings survive a power loss."""

import sqlite3
import tempfile
from itertools import product
from pathlib import Path

from fencepost.gate.runner import Check, Runner
from fencepost.gate.stats import Stats
from fencepost.gate.techniques.power_cut.technique import BROKEN_DISKS, DISKS, LOST_CALLS, PowerLoss

JOURNAL_MODES = ("DELETE", "TRUNCATE", "PERSIST", "WAL")
SYNCHRONOUS_LEVELS = ("OFF", "NORMAL", "FULL", "EXTRA")

CHECK_FILE = """
import sqlite3

POWER_CUT = "nothing"

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("PRAGMA journal_mode = {journal_mode}").fetchall()
    con.execute("PRAGMA synchronous = {synchronous}")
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
    for journal_mode, synchronous in product(JOURNAL_MODES, SYNCHRONOUS_LEVELS):
        stats = _simulate_power_losses(journal_mode, synchronous)
        atomic = "no" if stats[BROKEN_DISKS] else "yes"
        durable = {0: "yes", 1: "all but the last call"}.get(stats[LOST_CALLS], "no")
        print(f"{journal_mode:<12}  {synchronous:<11}  {atomic:<6}  {durable:<21}  {stats[DISKS]:>5}", flush=True)


def _simulate_power_losses(journal_mode: str, synchronous: str) -> Stats:
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "notes.py")
        path.write_text(CHECK_FILE.format(journal_mode=journal_mode, synchronous=synchronous))
        with Runner(path) as runner:
            result = runner.run(Check(PowerLoss.name, part="1"))
    if not result.stats[DISKS]:  # the row would say "yes" although nothing was tested
        raise SystemExit(f"no power loss was simulated: {result.message}")
    return result.stats


if __name__ == "__main__":
    main()
