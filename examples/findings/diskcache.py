"""diskcache 5.6: one entry of a Cache that several processes share. The value is stored in a separate file."""

from collections.abc import Iterator

from diskcache import Cache

from fencepost import Call, Model

Text = str | None


class Entry(Model):
    empty = None

    def actions(self, _state: Text) -> Iterator[Call]:
        yield from (Call(name, (text,)) for name in ("set", "add") for text in "ab")
        yield from (Call("get"), Call("pop"))

    def set(self, _state: Text, text: str) -> tuple[Text, bool]:
        return text, True

    def add(self, state: Text, text: str) -> tuple[Text, bool]:
        return state or text, state is None

    def get(self, state: Text) -> tuple[Text, Text]:
        return state, state

    def pop(self, state: Text) -> tuple[Text, Text]:
        return None, state


MODEL = Entry()
POWER_CUT = "nothing"  # diskcache does not sync the files that hold large values


def open(path: str) -> Cache:
    return Cache(path, disk_min_file_size=0)


def set(cache: Cache, text: str) -> bool:
    return cache.set("key", text)


def add(cache: Cache, text: str) -> bool:
    return cache.add("key", text)


def get(cache: Cache) -> Text:
    return cache.get("key")


def pop(cache: Cache) -> Text:
    return cache.pop("key")


def observe(path: str) -> Text:
    return Cache(path).get("key")
