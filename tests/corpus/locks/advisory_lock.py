# /// expect
# ["kill[leave]"]
# seed = 1
# effort = 0.2
# ///

import psycopg

class Lock:
    def __init__(self, url):
        self.con = psycopg.connect(url, autocommit=True)

    def enter(self):
        return self.con.execute("SELECT pg_try_advisory_lock(1)").fetchone()[0]

    def leave(self):
        return self.con.execute("SELECT pg_advisory_unlock(1)").fetchone()[0]

    def close(self):
        self.con.close()

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
