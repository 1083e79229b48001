import json
import os
from pathlib import Path
from tempfile import NamedTemporaryFile


def open(path):
    return Path(path)


def set_endpoint(file, host=("a", "b"), port=(80, 443)):
    _replace(file, json.dumps({"host": host, "port": port}))


def endpoint(file):
    settings = _load(file)
    return settings.get("host"), settings.get("port")


def _load(file):
    return json.loads(file.read_text()) if file.exists() else {}


def _replace(file, text):
    with NamedTemporaryFile("w", dir=file.parent, delete=False) as temp:
        temp.write(text)
        temp.flush()
        os.fsync(temp.fileno())
    os.replace(temp.name, file)
