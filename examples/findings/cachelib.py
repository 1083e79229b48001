"""cachelib 0.17: a lock built on FileSystemCache that expires after 50 s."""

from collections.abc import Iterator

from cachelib import FileSystemCache

from fencepost import Call, Model


class Lock(Model):
    """The state is the number of holders: 0 or 1."""

    empty = 0

    def actions(self, holders: int) -> Iterator[Call]:
        yield from (Call("take"), Call("free"))
        yield from [Call("wait", (60,))] if holders else []

    def take(self, holders: int) -> tuple[int, bool]:
        return 1, holders == 0

    def free(self, _holders: int) -> tuple[int, None]:
        return 0, None

    def wait(self, _holders: int, _seconds: int) -> tuple[int, None]:
        return 0, None


MODEL = Lock()


def open(path: str) -> FileSystemCache:
    return FileSystemCache(path)


def close(_cache: FileSystemCache) -> None:
    pass


def take(cache: FileSystemCache) -> bool:
    return cache.add("lock", "mine", timeout=50)


def free(cache: FileSystemCache) -> None:
    cache.delete("lock")


def observe(path: str) -> int:
    return int(FileSystemCache(path).has("lock"))
