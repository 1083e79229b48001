# /// expect
# ["forks[at the same time]"]
# seed = 1
# kind = "race-condition"
# at = "raise RuntimeError"
# ///

import os
from tests.corpus.libraries.notes import ForkSafeNotes

FORKS = True

def open(path):
    return ForkSafeNotes(path)

def add(notes, text: str):
    if notes.owner != os.getpid():
        raise RuntimeError
    notes.add(text)

def all(notes):
    return notes.all()
