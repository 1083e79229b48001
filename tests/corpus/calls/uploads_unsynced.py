"""An id is still known after a power loss."""

# /// expect
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
# kind = "partial-write"
# at = 'return (directory / "tmp").rename(directory / uuid.uuid4().hex).name'
# reproducer = "t1 = "
# ///

import pathlib, uuid

def open(path):
    return pathlib.Path(path).parent

def upload(directory):
    (directory / "tmp").write_text("text")
    return (directory / "tmp").rename(directory / uuid.uuid4().hex).name

def download(directory, upload):
    return (directory / upload).read_text()
