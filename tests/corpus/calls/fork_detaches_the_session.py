"""A fork calls forked before it closes the handle."""

# /// expect
# ["forks[add]"]
# seed = 1
# effort = 0.3
# ///

from tests.corpus.libraries.notes import Notes

FORKS = True

def open(path):
    return Notes(path)

def add(notes, text: str):
    notes.add(text)

def all(notes):
    return notes.all()

def forked(notes):
    notes.session = notes.session.with_suffix(".fork")
    notes.session.touch()
