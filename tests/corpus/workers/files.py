"""A correct worker whose jobs are files."""

# /// expect
# ["killed[a failed job]"]
# ///

import contextlib, pathlib, time
from fencepost import did

LEASE_S = 61

def put(job):
    pathlib.Path(f"{job}.0.job").touch()

def worker():
    while True:
        for file in sorted(pathlib.Path().glob("*.job")):
            name, due, _ = file.name.split(".")
            with contextlib.suppress(FileNotFoundError):
                if int(due) <= time.time():
                    file = file.rename(f"{name}.{int(time.time()) + 60}.job")
                    try:
                        did(name)
                        file.unlink()
                    except ConnectionError:
                        file.rename(f"{name}.0.job")
        time.sleep(0.05)
