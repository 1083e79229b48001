"""The model of the programs whose ``move`` transfers one unit between two accounts."""

import sqlite3

from fencepost import Call, Model


class Transfer(Model):
    empty = (5, 5)

    def actions(self, state):
        if state[0] > 2:
            yield Call("move")

    def move(self, state):
        return (state[0] - 1, state[1] + 1), state[0] - 1


MODEL = Transfer()


def observe(path):
    return tuple(v for (v,) in sqlite3.connect(path).execute("SELECT v FROM a ORDER BY id"))
