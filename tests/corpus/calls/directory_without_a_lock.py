"""No lock is counted for plain files."""

# /// expect
# ["blocked[add]"]
# seed = 1
# status = "skipped"
# message = "there is no SQLite database to lock"
# ///

import os

def open(path): return path
def add(path): os.makedirs(path, exist_ok=True)
def exists(path): return os.path.exists(path)
