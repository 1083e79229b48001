"""An error that a thread swallows is found."""

# /// expect
# ["syscalls[read]"]
# seed = 1
# kind = "failed-recovery"
# at = 'return (directory / "note").read_text()'
# reproduction = "not_run"
# message = "read() returns a wrong result if a file operation fails"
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
    except OSError:
        return None

def write(directory, text=("a", "b")): _in_a_thread(_store, directory, text)
def read(directory): return _in_a_thread(_load, directory)
