"""A read by id shows a partial write at the end of a chain."""

# /// expect
# ["kill[refund]"]
# seed = 1
# effort = 0.2
# kind = "partial-write"
# at = "if con.execute(\"UPDATE invoices SET state = 'refunded' WHERE id = ? AND state = 'paid'\","
# reproducer = "('refunded', 'yes')"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS invoices (id INTEGER PRIMARY KEY, state, receipt)")
    return con

def create(con):
    return con.execute("INSERT INTO invoices (state) VALUES ('open')").lastrowid

def pay(con, create):
    con.execute("UPDATE invoices SET state = 'paid', receipt = 'yes' WHERE id = ? AND state = 'open'", (create,))

def refund(con, create):
    if con.execute("UPDATE invoices SET state = 'refunded' WHERE id = ? AND state = 'paid'", (create,)).rowcount:
        con.execute("UPDATE invoices SET receipt = NULL WHERE id = ?", (create,))
    con.commit()

def get(con, create):
    return con.execute("SELECT state, receipt FROM invoices WHERE id = ?", (create,)).fetchone()
