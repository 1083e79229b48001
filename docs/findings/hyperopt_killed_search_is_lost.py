"""hyperopt 0.3.0: killing a search while it saves its trials destroys all of them.

What happens:
    `trials_save_file` exists so that an interrupted search can be resumed. But if the process is killed during a save,
    the next `fmin` raises EOFError or UnpicklingError, and all trials are lost.

Cause:
    `fmin` overwrites the only copy of the file after each trial, so a kill leaves it truncated.

Reproduction:
    This script kills a search while the file is being rewritten, and then tries to resume it.

Suggested fix:
    Dump to `trials_save_file + ".new"`, and then call `os.replace(trials_save_file + ".new", trials_save_file)`. This
    keeps the old copy until the new one is complete.
"""

import multiprocessing
import os
import tempfile

from hyperopt import fmin, hp, rand


def search(path, evaluations):
    space = hp.uniform("x", -1, 1)
    return fmin(abs, space, rand.suggest, evaluations, trials_save_file=path, verbose=False, show_progressbar=False)


def size(path):
    return os.path.getsize(path) if os.path.exists(path) else 0


if __name__ == "__main__":
    path, full_size = tempfile.mkdtemp() + "/trials", 0
    while size(path) >= full_size:
        process = multiprocessing.Process(target=search, args=(path, 100_000))
        process.start()
        while full_size < 50_000 or size(path) >= full_size:  # wait for a save to truncate the file
            full_size = max(full_size, size(path))
        process.kill()
        process.join()
    print(f"the file shrank from {full_size:,} to {size(path):,} bytes")
    try:
        search(path, 100_000)
    except Exception as error:
        print("resuming the search fails:", repr(error))
