"""A finalizer that closes the session of the parent is found."""

# /// expect
# ["forks[add]"]
# seed = 1
# effort = 0.3
# kind = "wrong-result"
# difference = "raised RuntimeError: closed; expected no exception"
# ///

from tests.corpus.libraries.notes import FinalizedNotes

FORKS = True

def open(path):
    return FinalizedNotes(path)

def add(notes, text: str):
    notes.add(text)

def all(notes):
    return notes.all()
