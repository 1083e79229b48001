"""Reads rows for the judge: during a run those that may have changed, and at its end all of them."""

import sqlite3
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

from chaos.fleet.history import HistoryWriter
from chaos.fleet.member import Member, Phase
from chaos.fleet.supervisor import Role
from chaos.process import LOCKED

INTERVAL_S = 0.5

Read = Callable[[sqlite3.Connection], dict[str, Any]]


def auditor(read: Read) -> Role:
    """Return the role that logs what ``read`` returns. It does so under the write lock, like a commit."""

    def audit(member: Member) -> None:
        while member.works_in(Phase.RUNNING, Phase.DRAINING):
            time.sleep(INTERVAL_S)
            with closing(sqlite3.connect(member.database, timeout=1, isolation_level=None)) as con:
                try:
                    con.execute("BEGIN IMMEDIATE")
                    member.log("audit", **read(con))
                except sqlite3.Error as error:
                    if LOCKED not in str(error):
                        member.log("audit", damage=str(error))

    return Role(audit)


def final_audit(database: Path, history: HistoryWriter, read: Read) -> None:
    """Log all rows, once no process is left."""
    try:
        with closing(sqlite3.connect(database)) as con:
            (verdict,) = con.execute("PRAGMA integrity_check(1)").fetchone()
            details = read(con) if verdict == "ok" else {"damage": verdict}
    except sqlite3.Error as error:
        details = {"damage": str(error)}
    history.log("audit", "auditor", is_final=True, **details)
