# /// expect
# ["cancel[leave]"]
# seed = 1
# effort = 0.2
# ///

import asyncio, os

class Lock:
    def __init__(self, path):
        self.path = path
        self.is_held = False

async def open(path): return Lock(path)

async def enter(lock):
    await asyncio.sleep(0)
    try:
        os.close(os.open(lock.path, os.O_CREAT | os.O_EXCL))
    except FileExistsError:
        return False
    lock.is_held = True
    return True

async def leave(lock):
    if lock.is_held:
        await asyncio.sleep(0)
        lock.is_held = False
        os.unlink(lock.path)
