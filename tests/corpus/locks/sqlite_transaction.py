# /// expect
# ["interleave[leave]"]
# seed = 1
# effort = 0.2
# ///

import sqlite3

class Lock:
    def __init__(self, path):
        self.con = sqlite3.connect(path, isolation_level=None, timeout=0)

    def enter(self):
        try:
            self.con.execute("BEGIN IMMEDIATE")
        except sqlite3.OperationalError:
            return False
        return True

    def leave(self):
        self.con.rollback()

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
