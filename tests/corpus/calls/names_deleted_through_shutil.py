"""Data is lost between two steps."""

# /// expect
# ["interrupt[add]"]
# kind = "partial-write"
# at = "shutil.rmtree(path, ignore_errors=True)"
# reproducer = '"unlink")'
# prints = "actual: "
# ///

import json, pathlib, shutil, tempfile

def open(path): return pathlib.Path(path)
def names(path): return json.loads((path / "names").read_text()) if (path / "names").exists() else []

def add(path, name="a"):
    new = pathlib.Path(tempfile.mkdtemp(dir=path.parent))
    (new / "names").write_text(json.dumps([*names(path), name]))
    shutil.rmtree(path, ignore_errors=True)
    new.rename(path)
