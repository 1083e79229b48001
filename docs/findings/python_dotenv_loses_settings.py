"""python-dotenv 1.2.4: concurrent set_key calls on one .env file lose settings.

What happens:
    When two processes save settings at the same time, about half of them are lost. No error is raised. Two `dotenv set`
    commands that a script runs in parallel are enough.

Cause:
    `set_key` reads the file and then replaces it with a new one, which discards whatever another process saved in
    between.

Reproduction:
    This script saves 200 settings in each of two processes, and counts how many are stored.

Suggested fix:
    In `rewrite`, hold an exclusive `fcntl.flock` on a lock file next to the .env file.
"""

import multiprocessing
import tempfile

from dotenv import dotenv_values, set_key


def save(path, prefix):
    for number in range(200):
        set_key(path, f"{prefix}{number}", "value")


if __name__ == "__main__":
    path = tempfile.mkdtemp() + "/.env"
    processes = [multiprocessing.Process(target=save, args=(path, prefix)) for prefix in "ab"]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    print("saved 400 settings;", len(dotenv_values(path)), "are stored")
