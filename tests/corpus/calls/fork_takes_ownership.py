"""A fork calls forked before it uses the handle."""

# /// expect
# ["forks[at the same time]"]
# seed = 1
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

def forked(notes):
    notes.owner = os.getpid()
