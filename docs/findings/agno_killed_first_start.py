"""agno 3.1.10: JsonDb becomes unusable if the process is killed during its first use.

What happens:
    If the process is killed while JsonDb uses a table for the first time, every later call raises JSONDecodeError until
    the table's file is deleted by hand.

Cause:
    JsonDb creates the file and then writes `[]` to it. A kill between the two steps leaves the file empty.

Reproduction:
    This script kills a child process as soon as the file appears, and then reads the table. It repeats this until the
    read fails.

Suggested fix:
    Return `[]` without creating the file. The first write then creates the complete file.
"""

import json
import logging
import os
import random
import signal
import tempfile
import time

from agno.db.json import JsonDb

logging.disable()


def read_memories(path):
    return JsonDb(path).get_user_memories(user_id="me")


read_memories(tempfile.mkdtemp())  # trigger lazy imports before forking
for attempt in range(1, 100_000):
    path = tempfile.mkdtemp()
    if (pid := os.fork()) == 0:
        read_memories(path)
        os._exit(0)
    while not os.listdir(path):
        time.sleep(0)
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)
    try:
        read_memories(path)
        read_memories(path)
    except json.JSONDecodeError as error:
        raise SystemExit(f"attempt {attempt}: after the kill, reading the table fails: {error}")
