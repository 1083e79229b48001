"""agno 3.1.10: concurrent writes to a JsonDb lose memories.

What happens:
    Two processes that share a JsonDb, such as two workers of a web server, overwrite each other's memories and
    sessions. No error is raised.

Cause:
    JsonDb reads a table, modifies it and writes the whole table back, without a lock.

Reproduction:
    This script saves 100 memories in each of two processes, and counts how many are stored.

Suggested fix:
    Hold `fcntl.flock` on a lock file next to the table from the read to the write.

Related:
    #7479 reports the same problem on PostgreSQL.
"""

import multiprocessing
import tempfile

from agno.db.json import JsonDb
from agno.db.schemas import UserMemory


def remember(path, agent):
    db = JsonDb(path)
    for number in range(100):
        db.upsert_user_memory(UserMemory(memory="likes tea", memory_id=f"{agent}-{number}", user_id="me"))


if __name__ == "__main__":
    path = tempfile.mkdtemp()
    JsonDb(path).get_user_memories(user_id="me")
    agents = [multiprocessing.Process(target=remember, args=(path, agent)) for agent in "ab"]
    for agent in agents:
        agent.start()
    for agent in agents:
        agent.join()
    print("saved 200 memories;", len(JsonDb(path).get_user_memories(user_id="me")), "are stored")
