"""The call that leaves its transaction open is named."""

# /// expect
# ["interrupt[short]"]
# seed = 1
# kind = "lock-not-released"
# at = "found = bakery.con.execute(\"UPDATE loaves SET state = 'shelf' WHERE state ="
# message = "sweep() leaves its transaction open when it returns 0"
# ///

import sqlite3, types

def open(path):
    con = sqlite3.connect(path)
    con.execute("CREATE TABLE IF NOT EXISTS loaves (name PRIMARY KEY, state)")
    return types.SimpleNamespace(con=con)

def bake(bakery):
    with bakery.con:
        return bakery.con.execute("INSERT OR IGNORE INTO loaves VALUES ('rye', 'oven')").rowcount

def sweep(bakery):
    found = bakery.con.execute("UPDATE loaves SET state = 'shelf' WHERE state = 'oven'").rowcount
    if found > 0:
        bakery.con.commit()
    return found
