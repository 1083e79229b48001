"""It cannot be judged: importing it raises."""

raise RuntimeError("no settings")


def open(path):
    return path
