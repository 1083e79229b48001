"""python-telegram-bot 22.8: killing a bot while PicklePersistence saves destroys its data and prevents a restart.

What happens:
    If the bot is killed during a save (by a deployment, or because memory runs out), all user data, chat data and
    conversations are lost. The next start raises "TypeError: Something went wrong unpickling".

Cause:
    PicklePersistence opens its only file with mode "wb", which truncates it, and then writes the data.

Reproduction:
    This script kills a process while it saves the data of 100,000 users, and then tries to load the file.

Suggested fix:
    Write to `self.filepath.with_suffix(".new")`, and then move that file to `self.filepath` with `os.replace`. This
    keeps the old data until the new file is complete.
"""

import asyncio
import multiprocessing
import os
import tempfile

from telegram.ext import PicklePersistence


async def load(path):
    persistence = PicklePersistence(path)
    return persistence, await persistence.get_user_data()


async def bot(path):
    persistence, _ = await load(path)
    for user in range(100_000):
        persistence.user_data[user] = {"language": "en", "orders": [user]}
    while True:
        await persistence.flush()  # a bot saves like this after each update


def run(path):
    asyncio.run(bot(path))


def size(path):
    return os.path.getsize(path) if os.path.exists(path) else 0


if __name__ == "__main__":
    path, full_size = tempfile.mkdtemp() + "/bot.pickle", 0
    while size(path) >= full_size:
        process = multiprocessing.Process(target=run, args=(path,))
        process.start()
        while full_size < 1_000_000 or size(path) >= full_size:  # wait for a save to truncate the file
            full_size = max(full_size, size(path))
        process.kill()
        process.join()
    print(f"the file shrank from {full_size:,} to {size(path):,} bytes")
    try:
        print("users:", len(asyncio.run(load(path))[1]))
    except TypeError as error:
        print("the next start fails:", error)
