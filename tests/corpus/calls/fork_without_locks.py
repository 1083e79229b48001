"""A target without locks may fork in the middle of a call."""

# /// expect
# ["forks[in the middle]"]
# seed = 1
# effort = 0.2
# patience_s = 1
# counts = { "copies of the process" = 1 }
# ///

from pathlib import Path

THREADS = True
FORKS = True

def open(path):
    file = Path(path)
    file.touch()
    return file

def add(file, line=("a", "b")):
    with file.open("a") as notes:
        notes.write(line)

def count(file):
    return len(file.read_text())
