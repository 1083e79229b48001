"""Nobody asks for the id that a killed call never returned."""

# /// expect
# ["kill[create]"]
# seed = 1
# effort = 0.2
#
# ["kill[refund]"]
# seed = 1
# effort = 0.2
#
# ["interleave[short]"]
# seed = 1
# effort = 0.2
#
# ["crowd[1]"]
# seed = 1
# effort = 0.2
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
    con.execute("BEGIN IMMEDIATE")
    if con.execute("UPDATE invoices SET state = 'refunded' WHERE id = ? AND state = 'paid'", (create,)).rowcount:
        con.execute("UPDATE invoices SET receipt = NULL WHERE id = ?", (create,))
    con.commit()

def get(con, create):
    return con.execute("SELECT state, receipt FROM invoices WHERE id = ?", (create,)).fetchone()
