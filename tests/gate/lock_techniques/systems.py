"""Check files whose handles hold a lock. Each incorrect one differs from a correct one in a few lines."""

OPERATIONS = """
def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
"""

FLOCK = f"""
import fcntl, os

class Lock:
    def __init__(self, path):
        self.path = path
        self.descriptor = None

    def enter(self):
        if self.descriptor is None:
            descriptor = os.open(self.path, os.O_CREAT | os.O_RDWR)
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except OSError:
                os.close(descriptor)
                return False
            self.descriptor = descriptor
        return True

    def leave(self):
        if self.descriptor is not None:
            os.close(self.descriptor)
            self.descriptor = None

    close = leave
{OPERATIONS}"""
LOCKF = FLOCK.replace("fcntl.flock", "fcntl.lockf")
BLOCKING_FLOCK = FLOCK.replace(" | fcntl.LOCK_NB", "")
FLOCK_THAT_DELETES_ITS_FILE = FLOCK.replace(
    "os.close(self.descriptor)", "os.unlink(self.path); os.close(self.descriptor)"
)
FLOCK_THAT_A_CHILD_UNLOCKS = "FORKS = True\n" + FLOCK.replace(
    "os.close(self.descriptor)", "fcntl.flock(self.descriptor, fcntl.LOCK_UN); os.close(self.descriptor)"
)
_LEAVES_ON_EXIT = ("self.path = path", "self.path = path; import atexit; atexit.register(self.leave)")
FLOCK_THAT_AN_EXIT_UNLOCKS = FLOCK_THAT_A_CHILD_UNLOCKS.replace(*_LEAVES_ON_EXIT)
FLOCK_THAT_AN_EXIT_CLOSES = "FORKS = True\n" + FLOCK.replace(*_LEAVES_ON_EXIT)

FLOCK_WITH_A_DEADLINE = FLOCK.replace("import fcntl, os", "import fcntl, os, time").replace(
    "def enter(lock): return lock.enter()",
    """def enter(lock):
    deadline = time.time() + 0
    while not lock.enter():
        if time.time() > deadline:
            return False
    return True""",
)
FLOCK_WITH_AN_ENDLESS_DEADLINE = FLOCK_WITH_A_DEADLINE.replace("+ 0", "+ float('inf')")
# Only a second attempt has the bug, so a reproducer must not let the waiter's millisecond run out.
FLOCK_WHOSE_RETRY_DELETES_ITS_FILE = FLOCK_WITH_A_DEADLINE.replace("+ 0", "+ 0.001").replace(
    "            return False\n    return True",
    """            return False
        if time.time() < deadline and lock.enter():
            os.unlink(lock.path)
            return True
    return True""",
)

FLOCK_ON_AN_OPEN_FILE = f"""
import fcntl, os

class Lock:
    def __init__(self, path):
        self.descriptor = os.open(path, os.O_CREAT | os.O_RDWR)

    def enter(self):
        try:
            fcntl.flock(self.descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            return False
        return True

    def leave(self):
        fcntl.flock(self.descriptor, fcntl.LOCK_UN)
{OPERATIONS}"""
FLOCK_THAT_IS_TESTED_AND_THEN_SHARED = FLOCK_ON_AN_OPEN_FILE.replace(
    "        return True", "        self.leave(); fcntl.flock(self.descriptor, fcntl.LOCK_SH)\n        return True"
)

COUNTER_IN_AN_OPEN_FILE = """
import fcntl, os

def open(path): return os.open(path, os.O_CREAT | os.O_RDWR)
def close(descriptor): os.close(descriptor)
def count(descriptor): return int(os.pread(descriptor, 9, 0) or 0)

def increment(descriptor):
    fcntl.flock(descriptor, fcntl.LOCK_EX)
    os.pwrite(descriptor, b"%d" % (count(descriptor) + 1), 0)
    fcntl.flock(descriptor, fcntl.LOCK_UN)
"""

LOCK_FILE = f"""
import os

class Lock:
    def __init__(self, path):
        self.path = path
        self.is_held = False

    def enter(self):
        try:
            os.close(os.open(self.path, os.O_CREAT | os.O_EXCL))
        except FileExistsError:
            return False
        self.is_held = True
        return True

    def leave(self):
        if self.is_held:
            os.unlink(self.path)
            self.is_held = False
{OPERATIONS}"""
CHECK_THEN_CREATE = LOCK_FILE.replace(" | os.O_EXCL", "").replace(
    "        try:", "        if os.path.exists(self.path):\n            return False\n        try:"
)

# A kill can leave its file without a process id. A client removes such a file once it has seen it for a minute.
PID_FILE = f"""
import os, pathlib, time

class Lock:
    def __init__(self, path):
        self.path = pathlib.Path(path)
        self.is_held = False
        self.empty_since = None

    def is_stale(self):
        if pid := self.path.read_text():
            return not os.path.exists("/proc/" + pid)
        self.empty_since = self.empty_since or time.monotonic()
        return time.monotonic() - self.empty_since > 60

    def enter(self):
        if self.path.exists():
            if not self.is_stale():
                return False
            self.path.unlink()
        with self.path.open("x") as file:
            file.write(str(os.getpid()))
        self.is_held = True
        return True

    def leave(self):
        if self.is_held:
            self.path.unlink()
            self.is_held = False
{OPERATIONS}"""
PID_FILE_THAT_STAYS_EMPTY = PID_FILE.replace("time.monotonic() - self.empty_since > 60", "False")

SQLITE_TRANSACTION = f"""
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
{OPERATIONS}"""

ADVISORY_LOCK = f"""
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
{OPERATIONS}"""

_COMPARE_AND_DELETE = """self.server.eval(
            "return redis.call('GET', 'lock') == ARGV[1] and redis.call('DEL', 'lock')", 0, self.token)"""
LEASE = f"""
import uuid
import redis

WAIT = 2

class Lock:
    def __init__(self, url):
        self.server = redis.Redis.from_url(url)
        self.token = uuid.uuid4().hex

    def enter(self):
        return bool(self.server.set("lock", self.token, nx=True, ex=1))

    def leave(self):
        return bool({_COMPARE_AND_DELETE})
{OPERATIONS}"""
LEASE_WITH_GET_THEN_DELETE = LEASE.replace(
    _COMPARE_AND_DELETE, 'self.server.get("lock") == self.token.encode() and self.server.delete("lock")'
)
LEASE_THAT_DELETES_ANY_LOCK = (
    LEASE.replace(_COMPARE_AND_DELETE, 'vars(self).pop("is_held", False) and self.server.delete("lock")')
    .replace("return bool(self.server.set", "self.is_held = bool(self.server.set")
    .replace("ex=1))", "ex=1))\n        return self.is_held")
)
LEASE_WITH_SEPARATE_EXPIRY = LEASE.replace(", ex=1))", ') and self.server.expire("lock", 1))')

ASYNC_LOCK_FILE = """
import asyncio, os

class Lock:
    def __init__(self, path):
        self.path = path
        self.is_held = False

async def open(path): return Lock(path)

async def enter(lock):
    await asyncio.sleep(0)
    try:
        os.close(os.open(lock.path, os.O_CREAT | os.O_EXCL))
    except FileExistsError:
        return False
    lock.is_held = True
    return True

async def leave(lock):
    if lock.is_held:
        await asyncio.sleep(0)
        lock.is_held = False
        os.unlink(lock.path)
"""
RELEASE_THAT_FORGETS_FIRST = ASYNC_LOCK_FILE.replace(
    "await asyncio.sleep(0)\n        lock.is_held = False", "lock.is_held = False\n        await asyncio.sleep(0)"
)

COUNTER = """
def _count(lock):
    return os.stat(lock.path + ".count").st_size if os.path.exists(lock.path + ".count") else 0

def count(lock): return _count(lock)

def increment(lock):
    descriptor = os.open(lock.path + ".count", os.O_CREAT | os.O_WRONLY | os.O_APPEND)
    os.write(descriptor, b"x")
    os.close(descriptor)
"""
RACY_COUNTER = COUNTER.replace("    descriptor = os.open", "    size = _count(lock)\n    descriptor = os.open").replace(
    'os.write(descriptor, b"x")', "os.ftruncate(descriptor, size + 1)"
)

# These keep state in their handles, too, but that state is a bug.

STALE_CACHE = """
import os

class Names:
    def __init__(self, path):
        self.path = path
        self.is_there = os.path.exists(path)

def open(path): return Names(path)

def add(names):
    if names.is_there:
        return False
    os.close(os.open(names.path, os.O_CREAT))
    names.is_there = True
    return True

def remove(names):
    if names.is_there:
        os.unlink(names.path)
        names.is_there = False
"""
FORGOTTEN_COMMIT = """
import sqlite3

def open(path):
    con = sqlite3.connect(path)
    con.execute("CREATE TABLE IF NOT EXISTS t (n)")
    return con

def close(con):
    con.commit()
    con.close()

def add(con):
    con.execute("INSERT INTO t VALUES (1)")

def count(con):
    return con.execute("SELECT count(*) FROM t").fetchone()[0]

def clear(con):
    con.execute("DELETE FROM t")
    con.commit()
"""

LEASE_WITH_A_GUARD = """
import redis

WAIT = 61

def open(url):
    return redis.Redis.from_url(url).lock("stage", timeout=60, blocking=False, thread_local=False)

def enter(lock):
    return lock.acquire()

def leave(lock):
    lock.release()

def tidy(lock):
    if not lock.redis.set("tidying", 1, nx=True, ex=600):
        return False
    lock.redis.delete("litter", "tidying")
    return True
"""
LEASE_WITH_A_LASTING_GUARD = LEASE_WITH_A_GUARD.replace(", ex=600", "")
LEASE_THAT_TIDYING_MOVES = LEASE_WITH_A_GUARD.replace(
    '    lock.redis.delete("litter", "tidying")',
    """    if lock.redis.exists("stage"):
        lock.redis.rename("stage", "aside")
        lock.redis.rename("aside", "stage")
    lock.redis.delete("tidying")""",
)
LEASE_THAT_IS_ENTERED_UNDER_A_GUARD = LEASE_WITH_A_GUARD.replace(
    "    return lock.acquire()",
    """    if not lock.redis.set("entering", 1, nx=True, ex=5):
        return False
    is_granted = lock.acquire()
    lock.redis.delete("entering")
    return is_granted""",
)

LEASE_THAT_NEVER_EXPIRES = LEASE.replace(", ex=1", "")
LEASE_WHOSE_RENEWAL_DROPS_THE_EXPIRY = (
    LEASE + """def renew(lock): return bool(lock.server.set("lock", lock.token, xx=True))\n"""
)
LOCK_FILE_THAT_SHOULD_EXPIRE = "WAIT = 60\n" + LOCK_FILE

# Any handle can release these.
FLAG_THAT_NEVER_EXPIRES = """
import redis

WAIT = 60

def open(url): return redis.Redis.from_url(url)
def enter(server): return bool(server.set("lock", 1, nx=True))
def leave(server): server.delete("lock")
def is_taken(server): return server.exists("lock")
"""
FLAG_THAT_EXPIRES = FLAG_THAT_NEVER_EXPIRES.replace("nx=True", "nx=True, ex=30")
FLAG_BESIDE_A_CACHE = FLAG_THAT_NEVER_EXPIRES + """def cache(server): server.set("page", 1, ex=30)\n"""
FLAG_WITH_AN_OPTIONAL_EXPIRY = FLAG_THAT_NEVER_EXPIRES.replace("enter(server)", "enter(server, expires: bool)").replace(
    "nx=True", "nx=True, ex=30 if expires else None"
)
SEMAPHORE_THAT_EXPIRES_ONLY_AFTER_A_RELEASE = """
import redis

WAIT = 60
ENTER = "return tonumber(redis.call('GET', 'n') or 0) < 2 and redis.call('INCR', 'n')"
LEAVE = "if tonumber(redis.call('GET', 'n') or 0) > 0 then redis.call('DECR', 'n') end redis.call('EXPIRE', 'n', 30)"

def open(url): return redis.Redis.from_url(url)
def enter(server): return bool(server.eval(ENTER, 0))
def leave(server): server.eval(LEAVE, 0)
def cache(server): server.set("page", 1, ex=30)
"""
