"""The lock of a killed process is waited out."""

# /// expect
# ["kill[add]"]
# effort = 0.1
# ///

import asyncio, os
from pathlib import Path

def _try_lock(path):
    try:
        os.mkdir(f"{path}.lock")
    except FileExistsError:
        return False
    return True

def _increment(path):
    number = read(path) + 1
    Path(f"{path}.new").write_text(str(number))
    os.replace(f"{path}.new", path)
    os.rmdir(f"{path}.lock")
    return number

def open(path):
    return path

def read(path):
    return int(Path(path).read_text()) if os.path.exists(path) else 0

async def add(path):
    loop = asyncio.get_running_loop()
    since = loop.time()
    async with asyncio.timeout_at(since + 3600):
        while not _try_lock(path) and loop.time() - since < 600:
            await asyncio.sleep(5)
    return _increment(path)
