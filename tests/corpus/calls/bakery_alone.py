"""A transaction that stays open ends with its only process."""

# /// expect
# ["kill[sweep]"]
# seed = 1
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

ALONE = True
