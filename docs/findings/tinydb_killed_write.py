"""tinydb 4.9.0: killing the process while it removes documents corrupts the database file.

What happens:
    Every later attempt to read the database raises "JSONDecodeError: Extra data".

Cause:
    `JSONStorage.write` overwrites the old contents in place, syncs, and then truncates the file. A kill before the
    truncation leaves the tail of the old contents.

Reproduction:
    This script kills a process that keeps inserting and removing documents, and then reads the database. It repeats
    this until the read fails.

Suggested fix:
    Write a new file, and move it over the old one with `os.replace`, so that the file is always complete.

Related:
    #301 reports the same error.
"""

import json
import multiprocessing
import tempfile
import time

from tinydb import TinyDB


def work(path):
    db = TinyDB(path)
    while True:
        db.insert_multiple({"name": "a"} for _ in range(1000))
        db.truncate()


if __name__ == "__main__":
    for attempt in range(1, 1000):
        path = tempfile.mkdtemp() + "/db.json"
        process = multiprocessing.Process(target=work, args=(path,))
        process.start()
        time.sleep(0.05 + attempt / 10_000)
        process.kill()
        process.join()
        try:
            TinyDB(path).all()
        except json.JSONDecodeError as error:
            print(f"attempt {attempt}: after the kill, reading the database fails: {error}")
            break
    else:
        print("not reproduced")
