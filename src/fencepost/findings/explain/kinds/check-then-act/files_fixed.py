from pathlib import Path


def open(path):
    return Path(path)


def is_reserved(marker):
    return marker.exists()


def reserve(marker):
    try:
        marker.touch(exist_ok=False)
    except FileExistsError:
        return False
    return True
