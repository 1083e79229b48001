"""jupyter-server 2.21.3: concurrent configuration updates lose settings.

What happens:
    When one user runs two servers (two notebooks, or JupyterLab and an extension), settings that were just saved
    disappear. No error is raised.

Cause:
    `BaseJSONConfigManager.update` reads the file and then rewrites all of it, without a lock. It rewrites the
    file in place, and an empty file is read as no settings, so a crash or a power loss during a save erases them all.

Reproduction:
    This script saves 200 settings in each of two processes, and counts how many are stored.

Suggested fix:
    Hold `fcntl.flock` on the file from `get` to `set`, and write a new file, sync it, and move it into place with
    `os.replace`.
"""

import multiprocessing
import tempfile

from jupyter_server.config_manager import BaseJSONConfigManager


def save(directory, server):
    for number in range(200):
        BaseJSONConfigManager(config_dir=directory).update("notebook", {f"{server}{number}": True})


if __name__ == "__main__":
    directory = tempfile.mkdtemp()
    servers = [multiprocessing.Process(target=save, args=(directory, server)) for server in "ab"]
    for server in servers:
        server.start()
    for server in servers:
        server.join()
    print("saved 400 settings;", len(BaseJSONConfigManager(config_dir=directory).get("notebook")), "are stored")
