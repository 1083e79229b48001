"""A mistake in the check file is reported although writes still fail."""

# /// expect
# ["syscalls[retry]"]
# seed = 1
# status = "error"
# message = "returns an object that raises ZeroDivisionError"
# ///

import os, tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

def open(path):
    Path(path).mkdir(exist_ok=True)
    return Path(path)

def _in_a_thread(function, *arguments):
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(function, *arguments).result()

def _store(directory, text):
    descriptor, draft = tempfile.mkstemp(dir=directory)
    try:
        os.write(descriptor, text.encode())
    finally:
        os.close(descriptor)
    os.replace(draft, directory / "note")

def _load(directory):
    try:
        return (directory / "note").read_text()
    except FileNotFoundError:
        return None

def write(directory, text=("a", "b")): _in_a_thread(_store, directory, text)
def read(directory): return _in_a_thread(_load, directory)

def retry(directory):
    for _ in range(2):
        try:
            return _store(directory, "a")
        except OSError as error:
            if error.errno != 28:  # only a write fails with ENOSPC
                raise
    return (1 / 0 for _ in range(1))
