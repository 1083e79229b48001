"""Variations on ``examples/inbox.py`` that several test modules use. Each appends definitions that replace its own."""

from tests.gate.techniques.support import ROOT

INBOX_FILE = ROOT / "examples" / "inbox.py"
INBOX = INBOX_FILE.read_text()
"""A correct check file, whose only operation is ``take(con, name, quantity)``."""

TAKE_IN_A_TRANSACTION = """
def take(con, name, quantity):
    con.execute("BEGIN IMMEDIATE")
    try:
        row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
        if row is None:
            con.execute("INSERT INTO inbox VALUES (?, 0)", (name,))
            con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
        elif row != (quantity,):
            raise ValueError
        con.execute("COMMIT")
    except BaseException:
        con.execute("ROLLBACK")
        raise
    return row is None
"""

TAKE_IN_TWO_TRANSACTIONS = """
def take(con, name, quantity):
    con.execute("BEGIN IMMEDIATE")
    try:
        row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
        if row is None:
            con.execute("INSERT INTO inbox VALUES (?, 0)", (name,))
            con.execute("COMMIT")  # the bug
            con.execute("BEGIN IMMEDIATE")
            con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
        elif row != (quantity,):
            raise ValueError
        con.execute("COMMIT")
    except BaseException:
        con.execute("ROLLBACK")
        raise
    return row is None
"""

TAKE_WITHOUT_ROLLBACK_ON_INTERRUPT = """
def take(con, name, quantity):
    con.execute("BEGIN IMMEDIATE")
    try:
        row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
        if row is None:
            con.execute("INSERT INTO inbox VALUES (?, 0)", (name,))
            con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
        elif row != (quantity,):
            raise ValueError
        con.execute("COMMIT")
    except Exception:  # the bug
        con.execute("ROLLBACK")
        raise
    return row is None
"""


def open_that_executes(statement: str) -> str:
    """Return an ``open`` that executes one more statement."""
    return f"""
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    con.execute("{statement}").fetchall()
    return con
"""
