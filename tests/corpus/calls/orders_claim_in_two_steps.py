# /// expect
# ["interleave[claim]"]
# seed = 1
# kind = "check-then-act"
# at = 'con.executemany("DELETE FROM orders WHERE rowid = ? AND dish = ?", rows)'
# ///

import asyncio, sqlite3, time

async def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS orders (dish, placed_at)")
    return con

async def place(con, dish: str):
    con.execute("INSERT INTO orders VALUES (?, ?)", (dish, time.time()))
    await asyncio.sleep(0)

async def claim(con):
    oldest = "SELECT rowid FROM orders ORDER BY placed_at, dish LIMIT 1"
    await asyncio.sleep(0)
    rows = con.execute(f"SELECT rowid, dish FROM orders WHERE rowid = ({oldest})").fetchall()
    con.executemany("DELETE FROM orders WHERE rowid = ? AND dish = ?", rows)
    return [dish for _, dish in rows]
