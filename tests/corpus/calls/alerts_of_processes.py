"""Names that are derived from the time do not collide."""

# /// expect
# ["interleave[alert]"]
# seed = 1
# effort = 0.1
# ///

import fcntl, pathlib, time

def open(path):
    pathlib.Path(path).mkdir(exist_ok=True)
    return pathlib.Path(path)

def _locked(folder):
    lock = folder.with_suffix(".lock").open("a")
    fcntl.flock(lock, fcntl.LOCK_EX)
    return lock

def alert(folder):
    with _locked(folder):
        (folder / f"{time.time():.3f}").touch()

def count(folder):
    with _locked(folder):
        return len(list(folder.iterdir()))
