"""An incomplete line swallows the next one, so the id that add() returns is used twice.

The first append can fail, too, but only the second one can on ext4. The call reads the file after its sync, so
the timeline must not have come that far.
"""

# /// expect
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
# kind = "partial-write"
# at = 'with log.open("a") as file:'
# difference = "add() returned 1; expected 2"
# timeline = '''
# process A: add()
# process A: returned 1
# process A: add()
# process A: append to data
# process A: read data
# all: power loss before add() returns; not on the disk: the sector at offset 0 of data
# process B: count()
# process B: returned 1
# process B: add()
# process B: append to data
# process B: read data
# process B: read data
# process B: returned 1'''
# notes = "losing only the last call before the power loss would not be a bug"
# omits = { notes = "ext4" }
# ///

import os
from pathlib import Path

def _sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)

def open(path):
    log = Path(path)
    log.touch()
    return log

def count(log):
    return sum(line == "added" for line in log.read_text().splitlines())

def add(log):
    with log.open("a") as file:
        file.write("added\n")
    _sync(log)
    return count(log)
