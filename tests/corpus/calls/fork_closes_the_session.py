"""A fork that closes the session of its parent is found."""

# /// expect
# ["forks[add]"]
# seed = 1
# effort = 0.3
# kind = "wrong-result"
# reproducer = "in_a_copy(child)"
# raises = "RuntimeError: closed"
# ///

from tests.corpus.libraries.notes import Notes

FORKS = True

def open(path):
    return Notes(path)

def add(notes, text: str):
    notes.add(text)

def all(notes):
    return notes.all()
