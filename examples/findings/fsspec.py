"""fsspec 2026.9: simplecache, which caches remote files on disk."""

import fsspec
from fsspec import AbstractFileSystem

REMOTE = fsspec.filesystem("memory")
REMOTE.pipe("/file", b"all of it")


def open(path: str) -> AbstractFileSystem:
    return fsspec.filesystem("simplecache", fs=REMOTE, cache_storage=path, skip_instance_cache=True)


def read(filesystem: AbstractFileSystem) -> bytes:
    return filesystem.cat("/file")
