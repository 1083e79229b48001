"""A race between threads shows the thread switch."""

# /// expect
# ["threads[short]"]
# seed = 1
# kind = "race-condition"
# at = 'number = count(path); os.mkdir(f"{path}{number}")'
# timeline = ["thread A: suspended", "thread B: "]
# ///

import os

THREADS = True

def open(path): return path
def count(path): return len(os.listdir(os.path.dirname(path)))

def add(path):
    number = count(path); os.mkdir(f"{path}{number}")
