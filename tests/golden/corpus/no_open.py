"""It cannot be judged: there is no function open."""


def add(con):
    pass
