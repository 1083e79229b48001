import sqlite3

from fencepost import Call, Model


class Address(Model):
    empty = None
    probes = (Call("get_zip", ()),)

    def actions(self, state):
        return [Call("set_zip", ("02134",)), Call("get_zip", ())]

    def set_zip(self, state, code):
        return code, None  # the next state, and the result of the call

    def get_zip(self, state):
        return state, state


MODEL = Address()


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS address (id INTEGER PRIMARY KEY, zip STRING)")
    return con


def set_zip(con, code):
    con.execute("INSERT OR REPLACE INTO address VALUES (1, ?)", (code,))


def get_zip(con):
    return con.execute("SELECT (SELECT zip FROM address)").fetchone()[0]
