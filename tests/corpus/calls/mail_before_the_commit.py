"""A mail before a commit that fails is found with a model."""

# /// expect
# ["blocked[join]"]
# kind = "orphaned-effect"
# at = "_send(name, nonce=uuid.uuid4(), code=bytes(97 + byte % 26 for byte in os.urandom(12)))"
# timeline = "effect: _send(to='ann', nonce=UUID("
# notes = "fencepost.at_least_once(_send)"
#
# ["interrupt[join]"]
# kind = "orphaned-effect"
# at = "_send(name, nonce=uuid.uuid4(), code=bytes(97 + byte % 26 for byte in os.urandom(12)))"
# ///

import os, sqlite3, uuid
import fencepost

def _send(to, **details): raise SystemExit("the real function has run")

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS members (name PRIMARY KEY)")
    return con

def members(con): return con.execute("SELECT name FROM members ORDER BY name").fetchall()
def _insert(con, name): return con.execute("INSERT OR IGNORE INTO members VALUES (?)", (name,)).rowcount

EFFECTS = [_send]

def join(con, name="ann"):
    with con:
        con.execute("BEGIN IMMEDIATE")
        if _insert(con, name):
            _send(name, nonce=uuid.uuid4(), code=bytes(97 + byte % 26 for byte in os.urandom(12)))

class Members(fencepost.Model):
    empty = ()
    probes = (fencepost.Call("members"),)
    def actions(self, state): return [fencepost.Call("join", ("ann",)), fencepost.Call("members")]
    def join(self, state, name): return ((name,),), None
    def members(self, state): return state, list(state)

MODEL = Members()
