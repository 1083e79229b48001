"""Threads switch at an effect."""

# /// expect
# ["threads[join]"]
# kind = "duplicate-effect"
# at = '_send("ann")'
# difference = "_send(...) was called 2 times"
# ///

import pathlib

def _send(to): raise SystemExit

EFFECTS = [_send]

THREADS = True

class Mailer:
    is_greeted = False

def open(path):
    mailer = Mailer()
    mailer.path = pathlib.Path(path)
    return mailer

def join(mailer):
    if not mailer.is_greeted:
        _send("ann")
        mailer.is_greeted = True
    mailer.path.touch()

def members(mailer): return mailer.path.exists()
