"""A handle that knows its process passes."""

# /// expect
# ["forks[add]"]
# seed = 1
# effort = 0.3
# counts = { "copies of the process" = 1 }
#
# ["forks[all]"]
# seed = 1
# effort = 0.3
# counts = { "copies of the process" = 1 }
#
# ["forks[at the same time]"]
# seed = 1
# effort = 0.3
# counts = { "copies of the process" = 1 }
# ///

from tests.corpus.libraries.notes import ForkSafeNotes

FORKS = True

def open(path):
    return ForkSafeNotes(path)

def add(notes, text: str):
    notes.add(text)

def all(notes):
    return notes.all()
