"""A bug behind several preconditions is found among many operations."""

# /// expect
# ["kill[ship]"]
# seed = 1
# effort = 0.1
# kind = "partial-write"
# at = "if con.execute(\"UPDATE orders SET v = 'shipped' WHERE k = ? AND v = 'new'\","
# message = "ship() leaves a partial write if its process is killed"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    for table in ("users", "goods", "orders", "lines", "audit", "t0", "t1", "t2"):
        con.execute(f"CREATE TABLE IF NOT EXISTS {table} (k PRIMARY KEY, v)")
    return con

def a_put_t0(con, k: str, a: int, b: int):
    con.execute("REPLACE INTO t0 VALUES (?, ?)", (k, 10 * a + b))

def a_get_t0(con, k: str):
    return con.execute("SELECT v FROM t0 WHERE k = ?", (k,)).fetchone()

def a_put_t1(con, k: str, a: int, b: int):
    con.execute("REPLACE INTO t1 VALUES (?, ?)", (k, 10 * a + b))

def a_get_t1(con, k: str):
    return con.execute("SELECT v FROM t1 WHERE k = ?", (k,)).fetchone()

def a_put_t2(con, k: str, a: int, b: int):
    con.execute("REPLACE INTO t2 VALUES (?, ?)", (k, 10 * a + b))

def a_get_t2(con, k: str):
    return con.execute("SELECT v FROM t2 WHERE k = ?", (k,)).fetchone()

def add_user(con, user: str): con.execute('REPLACE INTO users VALUES (?, 1)', (user,))
def add_good(con, good: str): con.execute('REPLACE INTO goods VALUES (?, 1)', (good,))

def order(con, user: str, good: str):
    if not con.execute('SELECT 1 FROM users WHERE k = ?', (user,)).fetchone():
        return 'no such user'
    if not con.execute('SELECT 1 FROM goods WHERE k = ?', (good,)).fetchone():
        return 'no such good'
    con.execute("REPLACE INTO orders VALUES (?, 'new')", (user,))

def ship(con, user: str):
    if con.execute("UPDATE orders SET v = 'shipped' WHERE k = ? AND v = 'new'", (user,)).rowcount:
        con.execute('REPLACE INTO lines VALUES (?, 1)', (user,))

def orders(con): return con.execute('SELECT * FROM orders LEFT JOIN lines USING (k) ORDER BY k').fetchall()
