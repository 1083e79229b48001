"""A kill comes between the steps that move a file."""

# /// expect
# ["killed[a failed job]"]
# kind = "job-lost"
# at = "file.unlink(); put(name)"
# reproduction = "not_run"
# message = "job 'a' is lost if it raises, and the worker is killed just after executing os.unlink"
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
                        file.unlink(); put(name)
        time.sleep(0.05)
