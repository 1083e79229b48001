import sqlite3


def charge(cart, **options):
    raise NotImplementedError("this would call the payment provider")


EFFECTS = [charge]


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS orders (cart TEXT PRIMARY KEY)")
    return con


def order(con, cart=("a", "b")):
    charge(cart, idempotency_key=f"cart-{cart}")
    con.execute("INSERT OR IGNORE INTO orders VALUES (?)", (cart,))


def orders(con):
    return con.execute("SELECT cart FROM orders ORDER BY cart").fetchall()
