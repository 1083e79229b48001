"""A reproducer ends the transaction where the check did."""

# /// expect
# ["interrupt[rename]"]
# seed = 1
# kind = "failed-recovery"
# at = "bakery.con.execute(\"UPDATE loaves SET name = 'wheat' WHERE name = 'rye' AND state ="
# reproducer = "gc.collect()"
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

def rename(bakery):
    bakery.con.execute("UPDATE loaves SET name = 'wheat' WHERE name = 'rye' AND state = 'oven'")
    bakery.con.commit()
    bakery.con.execute("UPDATE loaves SET state = 'shelf' WHERE name = 'wheat'")
    bakery.con.commit()

ALONE = True
