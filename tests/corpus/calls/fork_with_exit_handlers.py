"""The exit handlers of earlier handles do not run in a fork."""

# /// expect
# ["forks[add]"]
# seed = 1
# effort = 0.1
# ///

import atexit
from tests.corpus.libraries.notes import Notes

FORKS = True

def open(path):
    notes = Notes(path)
    atexit.register(notes.close)
    return notes

def add(notes, text: str):
    notes.add(text)

def all(notes):
    return notes.all()

def forked(notes):
    notes.session = notes.session.with_suffix(".fork")
    notes.session.touch()
