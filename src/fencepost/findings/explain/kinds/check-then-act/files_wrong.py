from pathlib import Path


def open(path):
    return Path(path)


def is_reserved(marker):
    return marker.exists()


def reserve(marker):
    if is_reserved(marker):
        return False
    marker.touch()
    return True
